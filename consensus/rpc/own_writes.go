package rpc

import (
	"context"
	"sync"
	"time"
)

// A program must read its own write, also with ?stale. A client answers such reads from its copy, or asks the server
// that feeds the copy. Both lack the write if that server is cut off from its peers, while the client still reaches the
// leader. The feed moves to another server only after several seconds. So a client remembers which server has shown it
// the highest index, and sends stale reads there until the copy has caught up.

// shownFor is how long a client remembers a shown index. A feed moves to a current server sooner. Without a limit, the
// copy of a rebuilt cluster would count as behind for good, because its indexes are lower.
const shownFor = time.Minute

// shownIndex is the index of a write or read, with the server that has answered it.
type shownIndex struct {
	index  uint64
	server string
	at     time.Time
	waited bool // a stale read has waited for the copy to reach it
}

// highestShown holds the highest index that the programs of this agent have seen at a server.
type highestShown struct {
	mu    sync.Mutex
	shown shownIndex
}

// note records the index of a server's answer.
func (h *highestShown) note(index uint64, server string) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if index > h.shown.index || time.Since(h.shown.at) >= shownFor {
		h.shown = shownIndex{index: index, server: server, at: time.Now()}
	}
}

// get returns the highest index, or the zero value if there is no recent one.
func (h *highestShown) get() shownIndex {
	h.mu.Lock()
	defer h.mu.Unlock()

	if time.Since(h.shown.at) >= shownFor {
		return shownIndex{}
	}
	return h.shown
}

// replace changes the record of an index, unless a higher index has been shown meanwhile.
func (h *highestShown) replace(index uint64, with shownIndex) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.shown.index == index {
		h.shown = with
	}
}

// awaitShown waits briefly for a client's copy to reach the highest shown index. The server that feeds the copy then has
// that index too, and can answer a stale read of keys. Reads wait only once for an index.
//
// The wait outlasts a caller that gives up. Otherwise each read with a short timeout would start it again, and fail.
func (f *Forwarder) awaitShown(ctx context.Context) {
	shown := f.shown.get()
	if shown.waited {
		return
	}

	f.local.catchUp(context.WithoutCancel(ctx), shown.index)
	shown.waited = true
	f.shown.replace(shown.index, shown)
}

// serverAhead returns the server that has shown an index which the copy lacks after a wait. It returns "" if the copy is
// not behind, or if that server is out of reach: a stale read must work without it.
func (f *Forwarder) serverAhead(ctx context.Context) string {
	shown := f.shown.get()
	if !f.local.isBehind() || f.cfg.State().Snapshot().Index >= shown.index || shown.server == f.feeds.localServer() {
		return ""
	}

	if !f.reachable(context.WithoutCancel(ctx), "", shown.server) {
		f.shown.replace(shown.index, shownIndex{}) // so that only one read waits for a dead server
		return ""
	}
	return shown.server
}

// LacksOwnWrite reports whether a client's copy has failed to catch up with what its programs have written or read,
// while a server that has it is in reach. [Forwarder.ProxyForClient] sends a stale read to that server.
func (f *Forwarder) LacksOwnWrite(ctx context.Context) bool { return f.serverAhead(ctx) != "" }
