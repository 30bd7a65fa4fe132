package rpc

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/state"
	"muster/catalog/view"
)

// clientWithCopy returns the forwarder of a client that follows a feed, and its copy.
func (c *cluster) clientWithCopy() (*Forwarder, *view.View) {
	t := c.t
	var f *Forwarder
	v, err := view.New(view.Config{Logger: slog.New(slog.DiscardHandler), Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
		return f.Feed(ctx, "dc1", since, copied)
	}})
	if err != nil {
		t.Fatal(err)
	}
	f = c.agent(nil, func(cfg *ForwarderConfig) { cfg.State = func() *state.State { return v.State() } })
	var running sync.WaitGroup
	running.Go(func() { v.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	return f, v
}

// A client's callers see their writes, and do not wait for the feed's next batch.
func TestClientWaitsForNoBatch(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f, v := c.clientWithCopy()
		began := time.Now()
		for i := range 30 {
			own, other := fmt.Sprint("own", i), fmt.Sprint("other", i)
			if _, err := f.Apply(t.Context(), register(own)); err != nil || v.State().Snapshot().Node(own) == nil {
				t.Fatalf("the copy lacks the write of %s: %v", own, err)
			}
			if _, err := c.nodes[0].relay.Apply(t.Context(), register(other)); err != nil {
				t.Fatal(err)
			}
			if _, err := f.Read(t.Context(), catalog.Default); err != nil || v.State().Snapshot().Node(other) == nil {
				t.Fatalf("a read misses %s: %v", other, err)
			}
			if _, err := f.Apply(t.Context(), set(own)); err != nil {
				t.Fatal(err)
			}
			if get(f.ProxyForClient(), "/v1/kv/"+own+"?stale"); v.State().Applied() != c.nodes[0].state.Applied() {
				t.Fatalf("the feed has not confirmed the key %s before a stale read", own)
			}
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the calls waited for %v", waited)
		}
	})
}
