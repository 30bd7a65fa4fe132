// Package liveness decides which nodes are alive. [Decide] is the whole decision, as a pure function. A [Monitor]
// collects its evidence on the leader, from each server's [LeaseTable] and from examinations. DESIGN.md has the reasons.
package liveness

import (
	"time"

	"muster/catalog/pkg/wait"
)

// State is what the catalog says about a node's agent.
type State int

// The states.
const (
	Unknown      State = iota // there is no evidence yet
	Alive                     // it holds a lease, or was reached
	NotReporting              // it was reached, but it reaches no server
	Failed
)

// Verdict is the decision about one node.
type Verdict struct {
	State  State
	Leased bool // it holds a lease
	// Since is when a failed node was found silent. The time that its instances kept it in the answers comes after that.
	Since time.Time
}

// Finding is the result of an examination that did not reach an agent.
type Finding int

// The findings.
const (
	NoFinding   Finding = iota // the agent was reached since, or no examination has ended
	Unconfirmed                // no witness reported, so the examiner may be the one that is cut off
	Serving                    // a witness failed too, but the port of the agent or of an instance accepts connections
	Unreachable                // a witness failed too, or there is none, and no such port accepts connections
)

// Evidence is what is known about one node.
type Evidence struct {
	Was    Verdict
	Server bool
	// Unlisted is set if the catalog had no node for the member when this leader first saw it.
	Unlisted bool
	// LeaseEnd is when its last lease ended. It is zero while the node holds one.
	LeaseEnd time.Time
	// Reached is when the examiner or a witness last reached its agent.
	Reached time.Time
	Finding Finding
	// NoServer is set if the agent says by gossip that it reaches no server.
	NoServer bool
}

// leaseTime is how long an agent counts as heard after it has answered a heartbeat or a ping.
const leaseTime = time.Second

// silentSince returns when an agent without a lease stopped counting as heard. That may be in the future.
func (e *Evidence) silentSince() time.Time { return wait.Later(e.LeaseEnd, e.Reached.Add(leaseTime)) }

func (e *Evidence) heard(now time.Time) bool {
	return e.LeaseEnd.IsZero() || now.Before(e.Reached.Add(leaseTime))
}

// isGone reports whether a member's silence is no news: it has failed, or it has no node and this leader has never heard it.
// When many hosts die together, an operator may remove their nodes before gossip has found them all dead.
func (e *Evidence) isGone() bool {
	return e.Was.State == Failed || (e.Unlisted && e.Was.State == Unknown)
}

// Limits are the waits before a node fails.
type Limits struct {
	// Silence is how long an agent may stay silent after its lease has ended.
	Silence time.Duration
	// Serving is how much longer it may stay silent while its port or its instances accept connections.
	Serving time.Duration
	// CutOff is how long verdicts wait while nearly all clients are silent. 0 turns that off.
	CutOff time.Duration
}

// Detection returns the time from an agent's last answer to its [Verdict.Since].
func (l Limits) Detection() time.Duration { return leaseTime + l.Silence }

// DefaultSilence is Limits.Silence with the default gossip timing. With the lease, an agent has 1.6 s to answer.
const DefaultSilence = 600 * time.Millisecond

// NoServerTime is how long an agent is without a server before it counts as not reporting. A server restarts faster.
const NoServerTime = 5 * time.Second

// Pause is a time in which no node fails, because the servers are probably cut off.
type Pause struct {
	Began time.Time // zero once the clients are back, or have failed
	Until time.Time
}

const (
	// minCutOff is the least number of silent clients that pauses verdicts.
	minCutOff = 3
	// recoveryTime is how long a pause continues after the first clients are back. The others return one by one.
	recoveryTime = 3 * time.Second
)

// Decide returns a verdict for each node, and the pause to pass to the next call.
func Decide(nodes []Evidence, pause Pause, limits Limits, now time.Time) ([]Verdict, Pause) {
	pause = pause.next(nodes, limits.CutOff, now)
	verdicts := make([]Verdict, len(nodes))
	for i := range nodes {
		verdicts[i] = nodes[i].verdict(pause, limits, now)
	}
	return verdicts, pause
}

func (e *Evidence) verdict(pause Pause, limits Limits, now time.Time) Verdict {
	switch {
	case e.LeaseEnd.IsZero():
		return Verdict{State: Alive, Leased: true}
	case e.heard(now) && e.NoServer && (e.Was.State == NotReporting || now.Sub(e.LeaseEnd) >= NoServerTime):
		return Verdict{State: NotReporting}
	case e.heard(now):
		return Verdict{State: Alive}
	}
	due := wait.Later(e.silentSince().Add(limits.Silence), pause.Until)
	switch {
	case e.Was.State == Failed:
	case e.Finding == Unreachable && !now.Before(due), e.Finding == Serving && !now.Before(due.Add(limits.Serving)):
		return Verdict{State: Failed, Since: due}
	}
	return Verdict{State: e.Was.State, Since: e.Was.Since}
}

// next starts a pause when nine in ten clients are silent and an examination has found one of them so. It never extends
// a pause beyond the limit.
func (p Pause) next(nodes []Evidence, limit time.Duration, now time.Time) Pause {
	clients, silent, examined := 0, 0, false
	for i := range nodes {
		e := &nodes[i]
		if e.Server || e.isGone() {
			continue
		}
		if clients++; !e.heard(now) {
			silent++
			examined = examined || e.Finding != NoFinding
		}
	}
	if silent < minCutOff || 10*silent < 9*clients {
		return Pause{Until: p.Until}
	}
	if p.Began.IsZero() {
		if !examined || limit == 0 {
			return p
		}
		p.Began = now
	}
	p.Until = now.Add(recoveryTime)
	if end := p.Began.Add(limit); end.Before(p.Until) {
		p.Until = end
	}
	return p
}
