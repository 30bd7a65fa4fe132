package raftnet

import (
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Contacts tracks each follower's responses in the newest term: when the last answered message was sent, and how far
// the follower's log matches the leader's. It uses the send time because a response can be delayed, whereas the
// follower's election timer was certainly reset after the send.
type Contacts struct {
	mu            sync.Mutex
	term          uint64
	firstResponse time.Time // when the first response of the term arrived
	followers     map[raft.ServerID]contact
}

type contact struct {
	sent  time.Time
	match uint64
}

// record notes that a follower accepted a message sent in term, and that its log matches up to match.
func (c *Contacts) record(id raft.ServerID, term uint64, sent time.Time, match uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term > c.term {
		c.term, c.firstResponse, c.followers = term, time.Now(), map[raft.ServerID]contact{}
	}
	if term != c.term {
		return
	}
	k := c.followers[id]
	if sent.After(k.sent) {
		k.sent = sent
	}
	k.match = max(k.match, match)
	c.followers[id] = k
}

// RespondedSince reports whether a follower has answered a message of term that was sent at or after t.
func (c *Contacts) RespondedSince(id raft.ServerID, term uint64, t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return term == c.term && !c.followers[id].sent.Before(t)
}

// Silence returns how long ago the last message was sent that the follower answered in term. If it has answered none,
// Silence counts from the first response of any follower, and is 0 before that.
func (c *Contacts) Silence(id raft.ServerID, term uint64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch k, known := c.followers[id]; {
	case term != c.term:
		return 0
	case known:
		return time.Since(k.sent)
	}
	return time.Since(c.firstResponse)
}

// MatchIndex returns the last index at which the follower's log is known to match the leader's in term, or 0.
func (c *Contacts) MatchIndex(id raft.ServerID, term uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term != c.term {
		return 0
	}
	return c.followers[id].match
}

// LastContact returns the send time of the last message that the follower answered in term, or zero.
func (c *Contacts) LastContact(id raft.ServerID, term uint64) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term != c.term {
		return time.Time{}
	}
	return c.followers[id].sent
}

// outageLog logs once when a peer becomes unreachable and once when it is back. Raft would log every attempt, several
// times a second.
type outageLog struct {
	log *slog.Logger

	mu   sync.Mutex
	down map[raft.ServerID]bool
}

func newOutageLog(log *slog.Logger) *outageLog {
	return &outageLog{log: log, down: map[raft.ServerID]bool{}}
}

// record notes the result of an RPC to a peer.
func (o *outageLog) record(id raft.ServerID, addr raft.ServerAddress, err error) {
	switch {
	case err == nil:
		if o.setDown(id, false) {
			o.log.Info("server answers again", "id", string(id), "address", string(addr))
		}
	case errors.Is(err, ErrDisconnected), errors.Is(err, raft.ErrTransportShutdown), errors.Is(err, net.ErrClosed):
		// not the peer's fault: this server is disconnected or shutting down
	default:
		if o.setDown(id, true) {
			o.log.Warn("server does not answer", "id", string(id), "address", string(addr), "error", err)
		}
	}
}

// setDown records whether a peer is down and reports whether that has changed.
func (o *outageLog) setDown(id raft.ServerID, out bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.down[id] == out {
		return false
	}
	if out {
		o.down[id] = true
	} else {
		delete(o.down, id)
	}
	return true
}
