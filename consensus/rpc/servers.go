package rpc

import (
	"cmp"
	"context"
	"net/url"
	"strconv"
	"time"

	"muster/catalog/state"
)

// What servers ask one another, be there a leader or not.
const (
	pathPromise  = "/rpc/promise"
	pathStanding = "/rpc/standing"
)

// Standing is how far a server's log is.
type Standing struct {
	Term        uint64        // of raft
	LastIndex   uint64        // of its log
	LastContact time.Duration // since it heard the leader; 0 on the leader itself, negative: never
	Ready       bool          // it has loaded its catalog
	// What follows is empty for servers of 46c727c.
	Applied uint64 `json:",omitempty"` // index of its catalog
	History string `json:",omitempty"` // names its data
	Apart   string `json:",omitempty"` // why it follows no leader, or from whom its data differs
	Clock   int64  `json:",omitempty"` // its time, in milliseconds since 1970
	// SlowDisk is how long a write to its disk takes, if that is slow. Releases up to dd41eac do not tell.
	SlowDisk time.Duration `json:",omitempty"`
	// Digest is that of its data at the index that was asked for. Nil: none was, or it has none. Releases up to dd41eac have none.
	Digest *state.Digest `json:",omitempty"`
}

const (
	// digestAtParam asks for the digest at an index.
	digestAtParam = "digest_at"
	// digestWait is how long a server waits to reach that index.
	digestWait = 2 * time.Second
)

// promise answers a founder of a cluster whether this server will be one of its servers.
func (s *Server) promise(q *question) reply {
	founder := q.URL.Query().Get("founder")
	return reply{outcome: outcome{OK: founder != "" && s.cfg.Promise != nil && s.cfg.Promise(founder)}}
}

func (s *Server) standing(q *question) reply {
	if s.cfg.Standing == nil {
		return reply{}
	}
	now := s.cfg.Standing()
	if index, err := strconv.ParseUint(q.URL.Query().Get(digestAtParam), 10, 64); err == nil {
		ctx, cancel := context.WithTimeout(q.ctx, digestWait)
		defer cancel()
		if d, ok := s.cfg.State().AwaitDigest(ctx, index); ok {
			now.Digest = &d
		}
	}
	return reply{Standing: &now}
}

// Promise asks the server at an address whether it will be one of the servers of a
// new cluster with a founder, by node id, and of no other for a while.
func (f *Forwarder) Promise(ctx context.Context, addr, founder string) (bool, error) {
	r, _, err := f.call(ctx, addr, query{path: pathPromise, params: url.Values{"founder": {founder}}})
	return r.OK, cmp.Or(err, r.outcome.err())
}

// Standing asks the server at an address how far its log is.
func (f *Forwarder) Standing(ctx context.Context, addr string) (Standing, error) {
	r, _, err := f.call(ctx, addr, query{path: pathStanding})
	if err != nil || r.Standing == nil {
		return Standing{LastContact: -1}, cmp.Or(err, r.outcome.err())
	}
	return *r.Standing, nil
}

// Digest asks the server at an address for the digest that its data had at an index. It is not ok if the server does not tell.
func (f *Forwarder) Digest(ctx context.Context, addr string, index uint64) (d state.Digest, ok bool) {
	r, _, err := f.call(ctx, addr, query{path: pathStanding, params: url.Values{digestAtParam: {strconv.FormatUint(index, 10)}}})
	if err = cmp.Or(err, r.outcome.err()); err != nil {
		f.cfg.Logger.Debug("server does not tell its digest", "error", err)
	}
	if err != nil || r.Standing == nil || r.Standing.Digest == nil {
		return d, false
	}
	return *r.Standing.Digest, true
}
