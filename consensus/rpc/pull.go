package rpc

import (
	"cmp"
	"context"
	"encoding/binary"
	"sync"
)

// A busy server sends changes in batches, up to 100 ms apart. A read or write on a client that waits for its copy does
// not wait for the next batch: the client pulls the index through its feed.
const (
	// pullHeader is set in the request of a follower that pulls, and in the response of a server that understands it.
	pullHeader = "Muster-Pull"
	// pullRequest is the first byte of a pull. The index follows in 8 bytes.
	pullRequest = 2
)

// puller sends the pulls of one feed.
type puller struct {
	queued chan uint64

	mu      sync.Mutex
	highest uint64
}

// local returns the feed of the local datacenter, or nil.
func (c *feedClient) local() *feed {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.followed[c.f.cfg.Datacenter], c.followed[""])
}

// localServer returns the server of that feed, or "" if there is none.
func (c *feedClient) localServer() string {
	if fd := c.local(); fd != nil {
		return fd.server
	}
	return ""
}

// pull asks the server of the local feed for everything up to an index. It never blocks.
func (c *feedClient) pull(index uint64) {
	fd := c.local()
	if fd == nil {
		return
	}
	p := fd.puller
	p.mu.Lock()
	defer p.mu.Unlock()
	if index > p.highest {
		p.highest = index
		replaceIndex(p.queued, index)
	}
}

// run writes pulls to a feed until ctx ends.
func (p *puller) run(ctx context.Context, fd *feed) {
	for {
		select {
		case <-ctx.Done():
			return
		case index := <-p.queued:
			_, _ = fd.Write(binary.BigEndian.AppendUint64([]byte{pullRequest}, index)) // the next read returns the error
		}
	}
}

// replaceIndex puts an index into a channel with a buffer of one, in place of an unread one. It needs a single sender.
func replaceIndex(c chan uint64, index uint64) {
	select {
	case <-c:
	default:
	}
	c <- index
}
