package kubernetes

import "time"

const (
	// maxSilence is the allowance of a node. A single silence therefore ends graceTime after the first missed knock.
	maxSilence = graceTime - missesOfSilence*knockTime
	// distrustTime is how long after its last silence a node gets its whole allowance back.
	distrustTime = time.Hour
)

// allowance limits how long a node may be silent without Kubernetes agreeing that it is down.
//
// All such silences count together. Behind a firewall that limits the rate of connections, a healthy node answers every
// few seconds, and is silent in between. If each answer renewed the allowance, the node's pods would be out of DNS for
// most of the time. A silence that Kubernetes confirms costs nothing, so a node that dies twice is found twice.
type allowance struct {
	falseAlarms time.Duration // the sum of the unconfirmed silences before the node's last answer
	current     time.Duration // the silence since that answer
	confirmed   bool          // Kubernetes has given up on the node since that answer

	running bool      // the node is silent
	until   time.Time // the last time at which it was
}

// advance counts the time since the last round.
func (a *allowance) advance(now time.Time) {
	switch {
	case a.running:
		a.current += now.Sub(a.until)
		a.until = now
	case now.Sub(a.until) >= distrustTime:
		*a = allowance{}
	}
}

// setRunning says whether the node is silent from now on.
func (a *allowance) setRunning(running bool, now time.Time) {
	a.running = running
	if running {
		a.until = now
	}
}

// settle ends the current silence, because the node has answered.
func (a *allowance) settle() {
	a.falseAlarms = a.unconfirmed()
	a.current = 0
	a.confirmed = false
}

// isSpent reports whether the current silence must end.
func (a *allowance) isSpent() bool { return a.falseAlarms+a.current >= maxSilence }

// isWasted reports whether false alarms have taken the whole allowance.
func (a *allowance) isWasted() bool { return a.unconfirmed() >= maxSilence }

func (a *allowance) unconfirmed() time.Duration {
	if a.confirmed {
		return a.falseAlarms
	}
	return a.falseAlarms + a.current
}
