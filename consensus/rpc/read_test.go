package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
)

func TestReadModes(t *testing.T) {
	c := newCluster(t, 3)
	for _, tc := range []struct {
		name  string
		f     *Forwarder
		mode  catalog.Consistency
		want  catalog.Freshness
		index int64 // requests for the index
	}{
		{"leader, default", c.agent(c.nodes[0]), catalog.Default, catalog.Freshness{KnownLeader: true}, 0},
		{"follower, default", c.agent(c.nodes[1]), catalog.Default, catalog.Freshness{KnownLeader: true}, 1},
		{"follower, consistent", c.agent(c.nodes[1]), catalog.Consistent, catalog.Freshness{KnownLeader: true}, 1},
		{"client, consistent", c.agent(nil), catalog.Consistent, catalog.Freshness{KnownLeader: true}, 1},
		{"client that errs", c.agent(nil, fixedLeader(c.nodes[2].addr)), catalog.Default, catalog.Freshness{KnownLeader: true}, 1},
		{"follower, stale", c.agent(c.nodes[1]), catalog.Stale, catalog.Freshness{KnownLeader: true, LastContact: time.Minute}, 0},
		{"client, stale", c.agent(nil), catalog.Stale, catalog.Freshness{LastContact: time.Second}, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			before := c.nodes[0].indexed.Load()
			fresh, err := tc.f.Read(testwait.Context(t), tc.mode)
			if err != nil || fresh != tc.want {
				t.Errorf("%+v, %v", fresh, err)
			}
			if n := c.nodes[0].indexed.Load() - before; n != tc.index {
				t.Errorf("the leader was asked %d times, want %d", n, tc.index)
			}
		})
	}
}

// A read returns when the local state has all earlier writes, even if the state is replaced meanwhile.
func TestReadWaitsForState(t *testing.T) {
	for _, replace := range []bool{false, true} {
		t.Run(fmt.Sprint("replaced ", replace), func(t *testing.T) {
			inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
				var state atomic.Pointer[state.State]
				state.Store(c.nodes[1].state)
				f := c.agent(nil, func(cfg *ForwarderConfig) { cfg.State = state.Load })
				c.nodes[1].lags.Store(true)
				if _, err := c.nodes[0].Apply(testwait.Context(t), set("k")); err != nil {
					t.Fatal(err)
				}
				done := make(chan error, 1)
				go func() { _, err := f.Read(testwait.Context(t), catalog.Consistent); done <- err }()
				select {
				case err := <-done:
					t.Fatalf("returned before its state was there: %v", err)
				case <-time.After(20 * time.Millisecond):
				}
				if replace {
					state.Store(c.nodes[0].state)
				} else {
					c.nodes[1].stopLagging()
				}
				if err := <-done; err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// Readers that arrive while a request is in flight share the next one.
func TestReadsShareRequests(t *testing.T) {
	c := newCluster(t, 2)
	f := c.agent(c.nodes[1])
	began, answer := make(chan struct{}, 10), make(chan struct{})
	c.nodes[0].fault(faults{index: func(context.Context) error { began <- struct{}{}; <-answer; return nil }})
	const readers = 200
	var reads sync.WaitGroup
	read := func() {
		if _, err := f.Read(testwait.Context(t), catalog.Consistent); err != nil {
			t.Error(err)
		}
	}
	reads.Go(read)
	<-began
	for range readers {
		reads.Go(read)
	}
	x := f.indexes[catalog.Consistent]
	testwait.Until(t, "all wait", func() bool { return x.waiting() == readers })
	close(answer)
	reads.Wait()
	if n := c.nodes[0].indexed.Load(); n != 2 {
		t.Errorf("%d requests for %d reads, want 2", n, readers+1)
	}
}

// A read is never served by a request that began before it, which could miss a write.
func TestReadsAreServedByLaterRequests(t *testing.T) {
	c := newCluster(t, 2)
	f := c.agent(c.nodes[1])
	began, answer := make(chan struct{}, 10), make(chan struct{}, 10)
	c.nodes[0].fault(faults{index: func(context.Context) error { began <- struct{}{}; <-answer; return nil }})
	first, second := make(chan error, 1), make(chan error, 1)
	go func() { _, err := f.Read(testwait.Context(t), catalog.Default); first <- err }()
	<-began
	go func() { _, err := f.Read(testwait.Context(t), catalog.Default); second <- err }()
	testwait.Until(t, "the second waits", func() bool { return f.indexes[catalog.Default].waiting() == 1 })
	answer <- struct{}{}
	if err := <-first; err != nil {
		t.Fatal(err)
	}
	<-began
	select {
	case <-second:
		t.Fatal("served by a request from before it")
	default:
	}
	answer <- struct{}{}
	if err := <-second; err != nil {
		t.Fatal(err)
	}
}

// waiting counts the readers of the next batch.
func (x *indexBatcher) waiting() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.next == nil {
		return 0
	}
	return x.next.readers
}

// A read waits through an election, even if the old leader hangs. Without a leader it fails as Unavailable.
func TestReadWithoutLeader(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
		f := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Attempt = time.Hour })
		c.lead("")
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		if _, err := f.Read(ctx, catalog.Default); catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("%v", err)
		}
		if fresh, err := f.Read(ctx, catalog.Stale); err != nil || fresh.KnownLeader {
			t.Errorf("stale: %+v, %v", fresh, err)
		}
		began := make(chan struct{})
		hang, _ := failOnce(func(ctx context.Context) error { close(began); <-ctx.Done(); return ctx.Err() })
		c.nodes[0].fault(faults{index: hang})
		c.lead(c.nodes[0].addr)
		done := make(chan error, 1)
		go func() { _, err := f.Read(testwait.Context(t), catalog.Default); done <- err }()
		<-began
		c.lead(c.nodes[2].addr)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	})
}

// A reader returns at its deadline, and the request that it waited for ends by itself.
func TestReadGivesUp(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f := c.agent(c.nodes[1])
		c.nodes[0].fault(faults{index: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }})
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Millisecond)
		defer cancel()
		if _, err := f.Read(ctx, catalog.Consistent); catalog.CodeOf(err) != catalog.Unavailable {
			t.Error(err)
		}
	})
}

// Peers succeeds although the first server accepts connections and stays silent.
func TestPeersOfSilentServer(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
		f := c.agent(nil)
		order := f.balancer.order(c.Peers())
		for _, n := range c.nodes {
			if n.addr == order[0] {
				defer n.ln.freeze()()
			}
		}
		if got := f.Peers(); len(got) != 3 {
			t.Errorf("peers are %v", got)
		}
	})
}

func TestPeers(t *testing.T) {
	c := newCluster(t, 3)
	gone := c.agent(nil, func(cfg *ForwarderConfig) { cfg.Servers = func() []string { return []string{"127.0.0.1:1"} } })
	for name, tc := range map[string]struct {
		f    *Forwarder
		want int
	}{"server": {c.agent(c.nodes[1]), 3}, "client": {c.agent(nil), 3}, "nobody answers": {gone, 0}} {
		if got := tc.f.Peers(); len(got) != tc.want {
			t.Errorf("%s: %v", name, got)
		}
		if got := tc.f.Leader(); got != c.nodes[0].addr {
			t.Errorf("%s: leader %q", name, got)
		}
	}
}

// A server whose state is stuck, for example on a hung disk, soon returns ErrBehind. That holds whether it knows the
// leader or must ask another server.
func TestReadOfStuckState(t *testing.T) {
	for name, known := range map[string]bool{"leader known": true, "no leader known": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
				behind := c.nodes[1]
				var change []func(*ForwarderConfig)
				if !known {
					change = append(change, func(cfg *ForwarderConfig) { cfg.Member = leaderless{behind} })
				}
				f := c.agent(behind, change...)
				behind.lags.Store(true)
				if _, err := f.Apply(testwait.Context(t), set("k")); err != nil {
					t.Fatal(err)
				}
				for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
					if _, err := f.Read(testwait.Context(t), mode); !errors.Is(err, catalog.ErrBehind) || catalog.CodeOf(err) != catalog.Unavailable {
						t.Errorf("mode %v: %v", mode, err)
					}
				}
				began := time.Now()
				for range 20 {
					if _, err := f.Read(testwait.Context(t), catalog.Default); !errors.Is(err, catalog.ErrBehind) {
						t.Error(err)
					}
				}
				if took := time.Since(began); took > 0 {
					t.Errorf("20 reads took %v: a read waited again", took)
				}
				behind.stopLagging()
				if _, err := f.Read(testwait.Context(t), catalog.Consistent); err != nil {
					t.Errorf("when the state has arrived: %v", err)
				}
			})
		})
	}
}

// A server's state serves a fresh read only if it has the leader's lineage, however high its index is.
func TestReadOfAnotherLineage(t *testing.T) {
	for name, differ := range map[string]func(*testing.T, *node){
		"a restore that the cluster never got": func(t *testing.T, n *node) {
			if err := n.state.Continue(300, n.state.Snapshot().Ancestry().Branch(catalog.Lineage{2}, 300)); err != nil {
				t.Fatal(err)
			}
		},
		"divergence": func(_ *testing.T, n *node) { n.diverged = errors.New("its data differs") },
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
				if _, err := c.nodes[0].append(&command.SetLineage{Lineage: catalog.Lineage{1}}); err != nil {
					t.Fatal(err)
				}
				differ(t, c.nodes[1])
				for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
					if _, err := c.nodes[1].relay.Read(testwait.Context(t), mode); !errors.Is(err, catalog.ErrBehind) {
						t.Errorf("mode %v: %v, want the read passed to another server", mode, err)
					}
					if _, err := c.nodes[2].relay.Read(testwait.Context(t), mode); err != nil {
						t.Errorf("mode %v at a server with the leader's history: %v", mode, err)
					}
				}
			})
		})
	}
}

// leaderless is a member that knows no leader.
type leaderless struct{ *node }

func (leaderless) LeaderWatch() (string, <-chan struct{}) { return "", make(chan struct{}) }
func (leaderless) IsLeader() bool                         { return false }

// A proxied read skips servers whose state is behind.
func TestProxiedReadFindsACurrentServer(t *testing.T) {
	c := newCluster(t, 3)
	for i, n := range c.nodes {
		n.serves(func(w http.ResponseWriter, _ *http.Request) {
			if i != 2 {
				w.Header().Set(behindHeader, "1")
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprint(w, "server ", i)
		})
	}
	for range 5 {
		w := httptest.NewRecorder()
		c.agent(c.nodes[0]).ProxyToCurrent().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/kv/a", nil))
		if w.Code != http.StatusOK || w.Body.String() != "server 2" {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	}
}

// A write is sent only once, so it must not go to another server that is behind.
func TestProxiedWriteGoesToTheLeader(t *testing.T) {
	c := newCluster(t, 5)
	for i, n := range c.nodes {
		n.serves(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "server ", i) })
	}
	follower := c.agent(c.nodes[1])
	follower.balancer.fail(c.nodes[0].addr) // so that it does not prefer the leader by chance

	w := httptest.NewRecorder()
	follower.ProxyToCurrent().ServeHTTP(w, httptest.NewRequest(http.MethodPut, "/v1/holds", nil))

	if w.Body.String() != "server 0" {
		t.Errorf("got %d %s, want the response of the leader, server 0", w.Code, w.Body)
	}
}
