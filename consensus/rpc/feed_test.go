package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/view"
	"muster/consensus/liveness"
	"muster/contrib/testkit/testwait"
)

// open opens a feed and reads its first bytes.
func open(t *testing.T, f *Forwarder, dc string) *feed {
	t.Helper()
	body, err := f.Feed(t.Context(), dc, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(body, make([]byte, 8)); err != nil {
		t.Fatal(err)
	}
	return body.(*feed)
}

func TestFeedFailover(t *testing.T) {
	c := newCluster(t, 3)
	f := c.agent(nil)
	order := f.balancer.order(c.Peers())
	byAddr := func(addr string) *node {
		return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.addr == addr })]
	}
	one := open(t, f, "")
	if one.Server() != order[0] {
		t.Errorf("fed by %s, at home at %s", one.Server(), order[0])
	}
	one.Close() // the next Feed counts this server as failed
	two := open(t, f, "")
	if two.Server() != order[1] || two.moveToPreferred(t.Context(), f, "") {
		t.Errorf("fed by %s, next is %s", two.Server(), order[1])
	}
	byAddr(order[1]).die()
	if _, err := io.Copy(io.Discard, two); err == nil {
		t.Error("a feed that was cut ended well")
	}
	two.Close()
	byAddr(order[2]).ready.Store(false)
	three := open(t, f, "")
	defer three.Close()
	if three.Server() != order[0] {
		t.Errorf("fed by %s, but %s failed just now and %s is not ready", three.Server(), order[1], order[2])
	}
}

// An agent returns to its preferred server when that is healthy, and does not count the other one as failed.
func TestFeedReturnsToPreferredServer(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f := c.agent(nil)
		order := f.balancer.order(c.Peers())
		f.balancer.fail(order[0])
		follower := open(t, f, "")
		defer follower.Close()
		if follower.Server() != order[1] || follower.moveToPreferred(t.Context(), f, "") {
			t.Fatalf("fed by %s, home is %s and failed", follower.Server(), order[0])
		}
		clear(f.balancer.failed)
		if !follower.moveToPreferred(t.Context(), f, "") {
			t.Fatal("did not go home")
		}
		if _, err := io.Copy(io.Discard, follower); err == nil {
			t.Error("the feed did not end")
		}
		preferred := open(t, f, "")
		defer preferred.Close()
		if preferred.Server() != order[0] || preferred.moveToPreferred(t.Context(), f, "") || !f.balancer.healthy(order[1]) {
			t.Errorf("fed by %s; %s is well: %t", preferred.Server(), order[1], f.balancer.healthy(order[1]))
		}
	})
}

func TestFeedReturnsOnlyToAServerWithALeader(t *testing.T) {
	noQuorum := faults{index: func(context.Context) error { return catalog.Errorf(catalog.Unavailable, "no quorum") }}

	for _, tc := range []struct {
		name    string
		prepare func(c *cluster, preferred, other *node)
		moves   bool
	}{
		{name: "it leads", prepare: func(*cluster, *node, *node) {}, moves: true},
		{name: "it follows", prepare: func(c *cluster, _, other *node) { c.lead(other.addr) }, moves: true},
		{name: "it knows no leader", prepare: func(c *cluster, _, _ *node) { c.lead("") }},
		{name: "it leads without a quorum", prepare: func(_ *cluster, preferred, _ *node) { preferred.fault(noQuorum) }},
		{name: "it is dead", prepare: func(_ *cluster, preferred, _ *node) { preferred.die() }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
				f := c.agent(nil)
				servers := c.ranked(f)
				c.lead(servers[0].addr)

				f.balancer.fail(servers[0].addr)
				follower := open(t, f, "")
				defer follower.Close()
				clear(f.balancer.failed)

				tc.prepare(c, servers[0], servers[1])
				if moves := follower.moveToPreferred(t.Context(), f, ""); moves != tc.moves {
					t.Errorf("the feed moves: %t, want %t", moves, tc.moves)
				}
			})
		})
	}
}

func TestFeedErrors(t *testing.T) {
	c := newCluster(t, 2)
	for _, n := range c.nodes {
		if n.addr != c.nodes[0].addr {
			n.ready.Store(false)
		}
	}
	remote := c.agent(nil, func(cfg *ForwarderConfig) {
		cfg.Remote = func(dc string) []string {
			return map[string][]string{"dc2": {"127.0.0.1:1"}}[dc]
		}
	})
	for _, tc := range []struct {
		name string
		f    *Forwarder
		dc   string
		text string
	}{
		{"the servers do not know it", c.agent(nil), "dc9", noDatacenter},
		{"the agent does not know it", remote, "dc9", noDatacenter},
		{"it is out of reach", remote, "dc2", "refused"},
		{"no servers", c.agent(nil, func(cfg *ForwarderConfig) { cfg.Servers = func() []string { return nil } }), "", "no server"},
		{"not ready", c.agent(nil, func(cfg *ForwarderConfig) { cfg.Servers = func() []string { return []string{c.nodes[1].addr} } }), "", "not ready"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			body, err := tc.f.Feed(t.Context(), tc.dc, 0, false)
			if err == nil {
				body.Close()
				t.Fatal("opened")
			}
			if !contains(err, tc.text) {
				t.Error(err)
			}
		})
	}
}

// A server that accepts a connection and stays silent does not block the opening of a feed.
func TestFeedOfSilentServer(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f := c.agent(nil)
		silent, next := c.ranked(f)[0], c.ranked(f)[1]
		defer silent.ln.freeze()()
		began := time.Now()
		o := open(t, f, "")
		defer o.Close()
		if took := time.Since(began); took > 2*openTimeout {
			t.Errorf("took %v", took)
		}
		if o.Server() != next.addr || f.balancer.healthy(silent.addr) {
			t.Errorf("fed by %s, %s is healthy: %t", o.Server(), silent.addr, f.balancer.healthy(silent.addr))
		}
	})
}

// Feeds end immediately when the server or the forwarder closes.
func TestFeedEnds(t *testing.T) {
	inVirtualTime(t, 1, func(t *testing.T, c *cluster) {
		f, g := c.agent(nil), c.agent(nil)
		one, two := open(t, f, ""), open(t, g, "")
		defer one.Close()
		defer two.Close()
		f.Close()
		if _, err := io.Copy(io.Discard, one); err == nil {
			t.Error("outlived the agent's forwarder")
		}
		began := time.Now()
		if err := c.nodes[0].server.Close(); err != nil {
			t.Error(err)
		}
		_, _ = io.Copy(io.Discard, two) // must return
		if took := time.Since(began); took >= drainTimeout {
			t.Errorf("feeds held up the server's end for %v", took)
		}
	})
}

// A follower that does not read delays no other follower.
func TestSlowFollower(t *testing.T) {
	c := newCluster(t, 1)
	f := c.agent(nil)
	slow := open(t, f, "")
	defer slow.Close()
	v, err := view.New(view.Config{Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
		return f.Feed(ctx, "dc1", since, copied)
	}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(testwait.Context(t))
	done := make(chan struct{})
	go func() { v.Run(ctx); close(done) }()
	defer func() { cancel(); <-done }()
	notes := strings.Repeat("x", 64<<10)
	for i := range 100 { // more than the socket buffers hold
		r := register("n")
		r.Checks = []*catalog.Check{{ID: "c", Name: "c", Status: catalog.Passing, Notes: notes[:len(notes)-i]}}
		if _, err := f.Apply(testwait.Context(t), r); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Until(t, "the view has it all", func() bool { return v.State().Applied() == c.nodes[0].state.Applied() })
	if n := c.nodes[0].ln.accepted(); n > 3 {
		t.Errorf("%d connections for two feeds and all writes", n)
	}
}

// A follower holds a lease while it acknowledges heartbeats, and another server hears of each change at once.
func TestLease(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		var known uint64
		next := func() []liveness.Holder {
			t.Helper()
			for {
				now, err := c.nodes[1].relay.Leases(t.Context(), c.nodes[0].addr, known)
				if err != nil {
					t.Fatal(err)
				}
				if now.Version != known {
					known = now.Version
					return now.Holders
				}
			}
		}
		f := c.agent(nil)
		f.cfg.Servers, f.cfg.GossipIP = func() []string { return []string{c.nodes[0].addr} }, "10.0.0.9"
		o := open(t, f, "")
		defer o.Close()
		go func() { _, _ = io.Copy(io.Discard, o) }()
		if got := next(); len(got) > 0 {
			t.Errorf("leases before the first ack: %v", got)
		}
		began := time.Now()
		o.Answer()
		if got := next(); !slices.Equal(got, []liveness.Holder{liveness.HolderOf("web1", "10.0.0.9")}) || time.Since(began) > 0 {
			t.Errorf("leases %v after the ack: %v", time.Since(began), got)
		}
		if got := next(); len(got) > 0 || time.Since(began) != time.Second {
			t.Errorf("leases %v after the last ack: %v", time.Since(began), got)
		}
	})
}

// A feed contains the tokens of the local datacenter, without their secrets.
func TestFeedHasACL(t *testing.T) {
	c := newCluster(t, 1)
	f := c.agent(nil)
	v, err := view.New(view.Config{Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
		return f.Feed(ctx, "dc1", since, copied)
	}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(testwait.Context(t))
	done := make(chan struct{})
	go func() { v.Run(ctx); close(done) }()
	defer func() { cancel(); <-done }()
	const accessor = "10000000-0000-4000-8000-000000000001"
	for _, command := range []command.Command{
		&command.SetLevel{Level: 2},
		&command.ChangeACL{Change: acl.InitialToken("root", acl.Fresh{ID: accessor, Now: time.Now()})},
	} {
		if _, err := c.nodes[0].append(command); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Until(t, "the view has it all", func() bool { return v.State().Applied() == c.nodes[0].state.Applied() })
	if token, has := v.State().Snapshot().ACL().Token(accessor); !has || token.SecretID != "" || token.SecretHash == nil {
		t.Errorf("the agent has %#v, %v", token, has)
	}
}

// countingFeed counts the bytes read from a feed.
type countingFeed struct {
	*feed
	read *int
}

func (c countingFeed) Read(b []byte) (int, error) {
	n, err := c.feed.Read(b)
	*c.read += n
	return n, err
}

// A follower that was away for longer than changes are kept receives only the differences.
func TestReturnedFollower(t *testing.T) {
	c := newCluster(t, 1)
	f, state := c.agent(nil), c.nodes[0].state
	state.KeepChanges(1 << 10)
	write := func(i int) {
		t.Helper()
		r := register(fmt.Sprint("n", i%1000))
		r.Checks = []*catalog.Check{{ID: "c", Name: "c", Status: catalog.Passing, Output: strings.Repeat("x", 500+i/1000)}}
		if _, err := state.Apply(state.Applied()+1, r); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 1000 {
		write(i)
	}
	var received int
	v, err := view.New(view.Config{Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
		body, err := f.Feed(ctx, "dc1", since, copied)
		if err != nil {
			return nil, err
		}
		return countingFeed{body.(*feed), &received}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	follow := func(resyncs uint64) {
		t.Helper()
		ctx, cancel := context.WithCancel(testwait.Context(t))
		done := make(chan struct{})
		go func() { v.Run(ctx); close(done) }()
		testwait.Until(t, "the view has it all", func() bool { s := v.Status(); return s.Ready && s.Index == state.Applied() && s.Resyncs == resyncs })
		cancel()
		<-done
	}
	follow(0)
	all := received
	for i := range 10 {
		write(1000 + i)
	}
	received = 0
	follow(1)
	if received == 0 || received > all/20 {
		t.Errorf("%d bytes for 10 changes, %d for all rows", received, all)
	}
}

// A follower that gives up before its dials do still learns where they hang, also beside a server that is down.
func TestFeedNamesWhatHangs(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		hangs := errors.New("the handshake hangs")
		f := c.agent(nil, func(cfg *ForwarderConfig) {
			cfg.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) {
				if addr == c.nodes[0].addr {
					return nil, &net.OpError{Op: "dial", Err: errors.New("refused")}
				}

				<-ctx.Done()
				time.Sleep(time.Millisecond)
				return nil, errors.Join(hangs, ctx.Err())
			}
		})

		for attempt := range 4 {
			if _, err := f.Feed(t.Context(), "", 0, false); attempt > 0 && !errors.Is(err, hangs) {
				t.Errorf("attempt %d: %v, want %v", attempt, err, hangs)
			}
			time.Sleep(time.Second)
		}
		if f.FeedRejected() {
			t.Error("a bad network counts as a rejection")
		}
	})
}

func TestFollowersThatAreTooOld(t *testing.T) {
	server := newCluster(t, 1).nodes[0].addr

	for _, c := range []struct {
		name, query string
		pulls       bool
		want        int
	}{
		{"a client at the lowest level", fmt.Sprint("since=0&acl=", catalog.MinLevel), true, http.StatusSwitchingProtocols},
		{"a client below it", fmt.Sprint("since=0&acl=", catalog.MinLevel-1), true, http.StatusBadRequest},
		{"a server of another datacenter", "since=0", true, http.StatusSwitchingProtocols},
		{"an agent that neither names a level nor pulls", "since=0", false, http.StatusBadRequest},
		{"a peek", fmt.Sprint("since=", uint64(peekIndex)), false, http.StatusOK},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+server+pathFeed+"?"+c.query, nil)
		if err != nil {
			t.Fatal(err)
		}
		if c.pulls {
			req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {feedProtocol}, pullHeader: {"1"}}
		}

		resp, err := http.DefaultTransport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != c.want {
			t.Errorf("%s: got %s, want %d", c.name, resp.Status, c.want)
		}
	}
}

func TestFeedOfAServerThatIsTooOld(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) // it does not switch protocols
	defer old.Close()

	f := newCluster(t, 1).agent(nil, func(cfg *ForwarderConfig) {
		cfg.Servers = func() []string { return []string{old.Listener.Addr().String()} }
	})
	if _, err := f.Feed(t.Context(), "", 0, false); !errors.Is(err, view.ErrOldServer) {
		t.Errorf("got %v, want %v", err, view.ErrOldServer)
	}
}

func TestOnlyAReadyServerAnnouncesItsACLMode(t *testing.T) {
	for _, ready := range []bool{true, false} {
		c := newCluster(t, 1)
		c.nodes[0].ready.Store(ready)

		announced := false
		f := c.agent(nil, func(cfg *ForwarderConfig) { cfg.Announced = func(acl.Mode) { announced = true } })
		if body, err := f.Feed(t.Context(), "", 0, false); err == nil {
			body.Close()
		}

		if announced != ready {
			t.Errorf("a server with ready=%t: its mode is passed on: %t", ready, announced)
		}
	}
}
