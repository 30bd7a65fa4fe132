package reach

import (
	"net/netip"
	"time"
)

const (
	// lossLimit is the number of lost attempts that puts a host out of reach.
	//
	// If every link loses 2 % of its packets, one attempt in 600 is lost. With a limit of two, each agent would then leave
	// out a sound host every few hours. The third loss costs a quarter of a second when the network is really cut.
	lossLimit = 3
	// cleanTime is how long a suspect must answer without a loss until it is cleared.
	cleanTime = 5 * time.Second
)

// result is the outcome of one attempt to reach a host.
type result int

const (
	// replied means that the agent has answered a ping.
	replied result = iota
	// connected means that only its kernel has answered, by accepting or refusing a connection. That is how a frozen or
	// stopped agent looks, whose services may well work.
	connected
	// lost means that nothing has answered.
	lost
	// void means that the attempt proves nothing, for example because this agent was delayed.
	void
)

// peer identifies a member. One with another ID or address has not answered yet, even if it has the same name.
type peer struct {
	name, id string
	at       netip.AddrPort
}

// host is what this agent knows about its path to one member.
type host struct {
	peer

	// answered is set once the host has accepted or refused a connection. A host that never has is probably behind a
	// firewall that blocks gossip between clients. That firewall may well admit callers, so its losses do not count.
	//
	// A ping is not enough. Behind a one-way firewall, the host's own gossip opens a hole for our pings, which closes
	// when it has been silent for a while. Its healthy instances would then leave the answers.
	answered bool
	last     result // of the last attempt that counted

	suspect    bool
	losses     int       // since it became a suspect
	cleanSince time.Time // of a suspect's first success after its last loss, or zero

	alive bool      // gossip listed it as alive at the last look
	due   time.Time // the earliest time for a suspect's next attempt
	delay int       // the rounds that a newcomer still waits for its first attempt
}

// record takes the result of an attempt.
func (h *host) record(r result, now time.Time) {
	switch {
	case r == void:
		return
	case r != lost:
		h.recordSuccess(r, now)
	case h.answered:
		h.suspect = true
		h.losses++
		h.cleanSince = time.Time{}
	}

	h.last = r
}

func (h *host) recordSuccess(r result, now time.Time) {
	// A missed ping is the first sign of a lossy link. Only the first one in a row counts. Otherwise a frozen agent would
	// get connections from everybody until its backlog is full, and its kernel would then drop them like a broken network.
	if r == connected && h.answered && h.last == replied {
		h.suspect = true
	}
	if r == connected {
		h.answered = true
	}

	switch {
	case !h.suspect:
	case h.cleanSince.IsZero():
		h.cleanSince = now
	case now.Sub(h.cleanSince) >= cleanTime:
		h.clear()
	}
}

// clear ends the suspicion.
func (h *host) clear() {
	h.suspect = false
	h.losses = 0
	h.cleanSince = time.Time{}
}

func (h *host) isOutOfReach() bool { return h.losses >= lossLimit }
