package probes

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

// fakeHost is a host at 192.0.2.1 with one service. It acts as the socket table and the probe of a Runner.
type fakeHost struct {
	mu      sync.Mutex
	sockets []socketID // lookups cycle through them; empty: nothing listens
	status  catalog.Status
	err     error
	lookups int
	probes  int
}

func (h *fakeHost) set(status catalog.Status, sockets ...socketID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status, h.sockets = status, sockets
}

func (h *fakeHost) lookup(_ []netip.AddrPort, ids []socketID) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lookups++
	clear(ids)
	if len(h.sockets) > 0 {
		ids[0] = h.sockets[h.lookups%len(h.sockets)]
	}
	return h.err
}

func (h *fakeHost) close() {}

func (h *fakeHost) probe(ctx context.Context, def *catalog.CheckDefinition) Result {
	watchOf(ctx).dialing(def.TCP)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.probes++
	return Result{Status: h.status}
}

// counts returns the probes and lookups since the last call.
func (h *fakeHost) counts() (probes, lookups int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	probes, lookups, h.probes, h.lookups = h.probes, h.lookups, 0, 0
	return probes, lookups
}

// run starts a check with the ID "c" and lets it probe once.
func (h *fakeHost) run(t *testing.T, def catalog.CheckDefinition) *Runner {
	r := newRunner(t, &recorder{}, nil, func(c *Config) { c.MaxInitialDelay = 1 })
	r.listeners = newListenerPoller(h, r.cfg.Logger)
	r.listeners.addresses = func() ([]net.Addr, error) { return []net.Addr{&net.IPNet{IP: net.ParseIP("192.0.2.1")}}, nil }
	r.stubProbe(h.probe)
	r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"c": catalog.Passing})
	advance(time.Second)
	h.counts()
	return r
}

func TestListenerTranscripts(t *testing.T) {
	const P, C, ms = catalog.Passing, catalog.Critical, time.Millisecond
	type step struct {
		socket socketID
		answer catalog.Status
		lasts  time.Duration
		want   catalog.Status
		probes int // at most
	}
	for _, c := range []struct {
		name                string
		failures, successes int
		steps               []step
	}{
		{"a healthy service gets no extra probe", 1, 1, []step{{1, P, 55 * time.Second, P, 0}}},
		{"killed and restarted", 1, 1, []step{{0, C, 210 * ms, C, 1}, {0, C, 40 * time.Second, C, 0}, {2, P, 210 * ms, P, 1}, {2, P, 50 * time.Second, P, 0}}},
		{"the probe decides", 1, 1, []step{{0, P, time.Second, P, 1}}},
		{"listens before it is ready", 1, 1, []step{{0, C, time.Second, C, 1}, {2, C, 20 * time.Second, C, 81}, {2, P, 260 * ms, P, 1}, {2, P, 50 * time.Second, P, 0}}},
		{"never gets ready", 1, 1, []step{{2, C, 31 * time.Second, C, 121}, {2, C, 25 * time.Second, C, 0}}},
		{"dies while it starts", 1, 1, []step{{2, C, time.Second, C, 5}, {0, C, 40 * time.Second, C, 2}}},
		{"replaced between two lookups", 1, 1, []step{{2, C, 210 * ms, C, 1}, {3, P, 210 * ms, P, 1}}},
		{"failures count an interval apart", 3, 1, []step{
			{0, C, time.Second, P, 1}, {2, C, time.Second, P, 5}, {0, C, time.Second, P, 2}, {3, C, 116 * time.Second, P, 123}, {3, C, 2 * time.Second, C, 1}}},
		{"successes count an interval apart", 1, 2, []step{
			{0, C, time.Second, C, 1}, {2, P, time.Second, C, 1}, {3, P, 58 * time.Second, C, 1}, {3, P, 2 * time.Second, P, 1}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, def := &fakeHost{status: P, sockets: []socketID{1}}, tcpCheck("c", time.Minute)
				def.FailuresBeforeCritical, def.SuccessBeforePassing = c.failures, c.successes
				r := h.run(t, def)
				for i, s := range c.steps {
					h.set(s.answer, s.socket)
					advance(s.lasts)
					probes, _ := h.counts()
					if got := r.check("c").status(); got != s.want || probes > s.probes {
						t.Errorf("step %d: %s after %d probes, want %s after at most %d", i, got, probes, s.want, s.probes)
					}
				}
			})
		})
	}
}

func TestListenerStates(t *testing.T) {
	const P, C = catalog.Passing, catalog.Critical
	for _, c := range []struct {
		name, target string
		host         *fakeHost
		want         catalog.ListenerState
	}{
		{"loopback", "127.0.0.2:80", &fakeHost{status: P, sockets: []socketID{1}}, catalog.ListenerWatched},
		{"own address", "192.0.2.1:80", &fakeHost{status: P, sockets: []socketID{1}}, catalog.ListenerWatched},
		{"another host, and a wildcard socket here", "192.0.2.2:80", &fakeHost{status: P, sockets: []socketID{1}}, catalog.ListenerRemote},
		{"not started", "127.0.0.1:80", &fakeHost{status: C}, catalog.ListenerClosed},
		{"NAT", "127.0.0.1:80", &fakeHost{status: P}, catalog.ListenerHidden},
		{"sandbox", "127.0.0.1:80", &fakeHost{status: P, err: errors.ErrUnsupported}, catalog.ListenerUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				def := tcpCheck("c", 10*time.Second)
				def.TCP = c.target
				r := c.host.run(t, def)
				if got := r.Listener("c"); got != c.want || r.check("c").status() != c.host.status {
					t.Errorf("listener %q, status %s, want %q", got, r.check("c").status(), c.want)
				}
				r.Reconcile(nil, nil)
				advance(time.Minute)
				if _, lookups := c.host.counts(); lookups != 0 {
					t.Errorf("%d lookups without a check", lookups)
				}
			})
		})
	}
}

func TestFailedLookupIsRetriedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &fakeHost{status: catalog.Passing, sockets: []socketID{1}, err: errors.ErrUnsupported}
		r := h.run(t, tcpCheck("c", time.Second))
		advance(lookupRetry)
		if _, lookups := h.counts(); lookups != 1 {
			t.Errorf("%d lookups in %v", lookups, lookupRetry)
		}
		h.mu.Lock()
		h.err = nil
		h.mu.Unlock()
		advance(lookupRetry)
		if got := r.Listener("c"); got != catalog.ListenerWatched {
			t.Errorf("listener %q after the lookup works again", got)
		}
	})
}

func TestListenerOff(t *testing.T) {
	r := newRunner(t, &recorder{}, nil, nil)
	r.stubProbe(scripted("P"))
	r.Reconcile([]catalog.CheckDefinition{tcpCheck("tcp", time.Hour), {ID: "ttl", TTL: time.Hour}}, nil)
	got := []catalog.ListenerState{r.Listener("tcp"), r.Listener("ttl"), r.Listener("unknown")}
	if want := []catalog.ListenerState{catalog.ListenerOff, "", ""}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSocketsOfOneGroupCauseNoProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &fakeHost{status: catalog.Passing, sockets: []socketID{1, 2, 3}}
		h.run(t, tcpCheck("c", time.Hour))
		advance(time.Second) // each socket counts as a change once
		h.counts()
		advance(time.Minute)
		if probes, _ := h.counts(); probes != 0 {
			t.Errorf("%d extra probes", probes)
		}
	})
}

func TestWatchFollowsTheDialedAddress(t *testing.T) {
	l := newListenerPoller(&fakeHost{}, nil)
	defer l.close()
	w := l.newWatch()
	defer w.close()
	for _, address := range []string{"127.0.0.1:80", "127.0.0.2:80"} {
		w.dialing(address)
		w.probed(catalog.Passing)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.targets) != 1 || l.targets[netip.MustParseAddrPort("127.0.0.2:80")] == nil {
		t.Errorf("targets are %v", l.targets)
	}
}
