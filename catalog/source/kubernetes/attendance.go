package kubernetes

import (
	"cmp"
	"net/netip"
	"time"
)

const (
	// A node is silent after missesOfSilence knocks in a row without an answer.
	missesOfSilence = 4
	// A node counts as missing earlier than that, so that nodes which vanish within a second are judged together.
	missesOfAbsence = 2
	// graceTime is a little longer than Kubernetes needs by default to give up on a node.
	graceTime = time.Minute
	// unheardPause is the time between two knocks at an unheard node. A firewall may drop and log all of them.
	unheardPause = 10 * time.Second
)

// outcome is the result of one knock.
type outcome uint8

const (
	answered outcome = iota // the node has accepted or refused the connection
	missed
	untried // this agent has failed by itself, for example for lack of file descriptors
)

// standing is what the knocks since a node's last answer mean.
//
//	unheard --> present --> suspect --> silent --> unheard
//
// An answer makes any node present. A suspect or silent node is excused if the agent blames itself.
type standing uint8

const (
	// An unheard node cannot become silent before its next answer, because a firewall may hide it.
	unheard standing = iota
	// A present node has answered the last knock.
	present
	// A suspect node was present, and has missed too few knocks to be silent.
	suspect
	// The instances of a silent node are late.
	silent
	// An excused node has stopped answering together with many others. It becomes unheard after graceTime.
	excused
)

// attendance is what one agent has heard of one node.
type attendance struct {
	peer
	address netip.Addr // the one to knock at

	standing   standing
	heard      time.Time // the last answer
	misses     int       // since then
	firstMiss  time.Time // of those
	restsUntil time.Time // an unheard node gets no knock before this

	allowance allowance
}

func newAttendance(p peer) *attendance {
	return &attendance{peer: p, address: cmp.Or(p.v4, p.v6)}
}

// note records the outcome of a knock that began at a time.
func (n *attendance) note(o outcome, began time.Time) {
	switch {
	case o == answered:
		n.noteAnswer(began)
	case n.standing == unheard:
		n.restsUntil = began.Add(unheardPause)
		n.tryOtherFamily()
	case o == missed:
		n.noteMiss(began)
	}
}

func (n *attendance) noteAnswer(at time.Time) {
	n.standing = present
	n.heard = at
	n.misses = 0
}

func (n *attendance) noteMiss(at time.Time) {
	n.misses++
	if n.standing != present {
		return
	}

	n.firstMiss = at
	n.standing = unheard
	if n.hasAnsweredLately(at) {
		n.standing = suspect
	}
}

// tryOtherFamily changes the address of a node that has two, because this agent may reach only one of them.
func (n *attendance) tryOtherFamily() {
	if n.address == n.v4 {
		n.address = cmp.Or(n.v6, n.v4)
	} else {
		n.address = cmp.Or(n.v4, n.v6)
	}
}

// judge begins and ends the node's silence. It is called after each round, also if the node had no turn.
func (n *attendance) judge(now time.Time) {
	n.allowance.advance(now)
	switch {
	case n.standing == present:
		n.allowance.settle()
	case n.down:
		n.allowance.confirmed = true
	}

	switch {
	case n.standing == suspect && now.Sub(n.firstMiss) > graceTime: // this agent was frozen, or could not knock
		n.standing = unheard
	case n.standing == excused && now.Sub(n.firstMiss) > graceTime:
		n.standing = unheard
	case n.standing == suspect && n.misses >= missesOfSilence:
		n.standing = silent
	case n.standing == silent && n.allowance.isSpent():
		n.standing = unheard
	}
	n.allowance.setRunning(n.standing == silent, now)
}

// isDistrusted reports whether the node has spent its allowance on false alarms.
func (n *attendance) isDistrusted() bool { return n.allowance.isWasted() }

// needsFollowUp reports whether the node gets a knock in every round.
func (n *attendance) needsFollowUp() bool { return n.standing == suspect || n.standing == silent }

// takesTurns reports whether the node gets a knock when its turn comes.
func (n *attendance) takesTurns(now time.Time) bool {
	return !n.needsFollowUp() && !now.Before(n.restsUntil)
}

// isExpected reports whether it would be news if the node did not answer.
func (n *attendance) isExpected() bool { return !n.down && !n.isDistrusted() }

// hasAnsweredLately reports whether an expected node has answered within graceTime.
func (n *attendance) hasAnsweredLately(now time.Time) bool {
	return n.isExpected() && now.Sub(n.heard) <= graceTime
}

// isMissing reports whether an expected node has stopped answering within graceTime.
func (n *attendance) isMissing(now time.Time) bool {
	if !n.isExpected() || n.standing == unheard {
		return false
	}
	return n.misses >= missesOfAbsence && now.Sub(n.firstMiss) <= graceTime
}
