package view

import (
	"context"
	"errors"
	"io"
	"time"

	"muster/catalog"
	"muster/catalog/state"
)

// Source is a state that others follow: a server's, or that of another View. Its
// functions are called from any goroutine and must not block.
type Source struct {
	State  *state.State
	Age    func() time.Duration // since the state was last known to be current; 0 on a leader
	Leader func() string        // host:port, "" none
	// Ready reports whether the state has been loaded. Until then a follower is told
	// to wait; it is not given rows.
	Ready func() bool
	// Datacenters is what the servers of the state's datacenter agree on about datacenters; nil: nothing. Nil func: the same.
	Datacenters func() *catalog.Datacenters
	// Level is up to which [catalog.Level] the follower knows the rows of a feed. It stops at later ones, so it does not get them.
	Level int
	// Digests is the [catalog.DigestVersion] of the follower, 0 if it compares none. It gets digests if that is ours.
	Digests int
	// Beat is called with each heartbeat. It must not block. May be nil.
	Beat func()

	// Replies is what the follower says, if it can be asked about its rows. Close must end a Read in progress. Nil for older versions.
	Replies io.ReadCloser
	// Copy is whether the follower has rows that it can be asked about.
	Copy bool
	// Loads limits how many followers load rows at the same time. Nil: nothing does.
	Loads *Loads
	// Loading is called before the follower is sent rows, and again behind them. It is then busy for a while, and may not read. May be nil.
	Loading func(begins bool)
}

// ErrUnread is the error of a feed whose follower has not read for 10 s.
var ErrUnread = errors.New("the follower does not read")

// Serve feeds one follower until ctx ends, which is no error, or w fails: deltas that follow index since if
// the source has them all, otherwise what the follower lacks of a snapshot first; 0 asks for that. Changes
// go out at once when the line was idle, later ones together, 5 ms apart.
//
// Writes to w have a deadline where w, or what http.ResponseController finds
// below it, offers SetWriteDeadline, as connections do; where it offers Flush, each message is flushed.
// A follower that does not read is cut by the deadline; the error is then ErrUnread.
func Serve(ctx context.Context, w io.Writer, src Source, since uint64) error {
	return newFeed(ctx, w, src).run(since)
}
