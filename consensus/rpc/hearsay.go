package rpc

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"muster/catalog/command"
)

// hearsay remembers what the servers have said about their leader since a leader last answered.
//
// Without a quorum, the last attempt of a request ends at a random server, with an error such as "connection refused" or
// "is not the leader". Only the replies of all attempts together show that the cluster has no leader.
type hearsay struct {
	mu     sync.Mutex
	latest map[string]word // by the server's address
}

// word is the reply of a server that does not lead.
type word struct {
	at          time.Time
	knowsLeader bool
}

// note records a server's reply to a request for the leader.
func (h *hearsay) note(addr string, r reply) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if r.Effect != effectNotLeader {
		h.latest = nil
		return
	}

	if h.latest == nil {
		h.latest = map[string]word{}
	}
	h.latest[addr] = word{at: time.Now(), knowsLeader: r.Leader != ""}
}

// since reports whether any server has replied since a time, and whether any of those knew a leader in its latest reply.
func (h *hearsay) since(began time.Time) (replied, knowsLeader bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, w := range h.latest {
		if w.at.Before(began) {
			continue
		}
		if w.knowsLeader {
			return true, true
		}
		replied = true
	}
	return replied, false
}

// withCause adds "no leader" to the last error of a request whose retries have ended, if no server that has answered
// since the request began knew a leader. An agent that is a server counts as one of those.
func (f *Forwarder) withCause(last error, began time.Time) error {
	fromLeader := errors.Is(last, command.ErrNothingWritten) || errors.Is(last, command.ErrOutcomeUnknown)
	if fromLeader || strings.Contains(last.Error(), errNoLeader.Error()) {
		return last
	}

	replied, knowsLeader := f.hearsay.since(began)
	if f.cfg.Member != nil {
		replied = true
		knowsLeader = knowsLeader || f.Leader() != ""
	}

	if !replied || knowsLeader {
		return last
	}
	return fmt.Errorf("%v (last attempt: %w)", f.noLeaderError(), last)
}
