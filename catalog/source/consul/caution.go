package consul

import "time"

// caution holds removals back when a side may have lost its rows rather than given them up: after a restore, with a new
// data directory, or with a token that may read less than before. Then agents register again, each when its turn comes.
type caution struct {
	settle time.Duration // for how long
	until  time.Time     // zero: nothing is held back
	resets int           // that are known
}

const (
	// SettleTime is how long instances are kept that are missing after a loss. Consul's agents compare what they have with their servers
	// every minute, in clusters of thousands every few minutes.
	SettleTime = 10 * time.Minute
	// fewRows may go at once without a doubt.
	fewRows = 10
)

// holds reports whether removals wait. lost of copies instances are gone without a successor; resets is how often the
// side began to count anew.
func (c *caution) holds(lost, copies, resets int, now time.Time) bool {
	switch {
	case resets != c.resets, c.until.IsZero() && lost > fewRows && 2*lost > copies:
		c.until, c.resets = now.Add(c.settle), resets
	case !now.Before(c.until) && lost == 0:
		c.until = time.Time{}
	}
	return now.Before(c.until)
}
