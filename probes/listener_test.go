package probes

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

// fakeHost is a host at 192.0.2.1 with one service. It acts as the socket table and the probe of a Runner.
type fakeHost struct {
	mu      sync.Mutex
	sockets []socketID // lookups cycle through them; empty: nothing listens
	status  catalog.Status
	delay   time.Duration // before each answer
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
	h.probes++
	status, delay := h.status, h.delay
	h.mu.Unlock()
	if status != catalog.Critical && delay > 0 && wait.Sleep(ctx, delay) != nil {
		status = catalog.Critical
	}
	return Result{Status: status}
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
		{"killed and restarted", 1, 1, []step{{0, C, 210 * ms, C, 1}, {0, C, 3 * time.Second, C, 8}, {0, C, 40 * time.Second, C, 0}, {2, P, 210 * ms, P, 1}, {2, P, 50 * time.Second, P, 0}}},
		{"the probe decides", 1, 1, []step{{0, P, time.Second, P, 1}}},
		{"listens before it is ready", 1, 1, []step{{0, C, time.Second, C, 4}, {2, C, 20 * time.Second, C, 82}, {2, P, 260 * ms, P, 1}, {2, P, 50 * time.Second, P, 1}}},
		{"is ready after 33 s", 1, 1, []step{{2, C, 33 * time.Second, C, 130}, {2, P, 700 * ms, P, 1}}},
		{"is ready after 90 s", 1, 1, []step{{2, C, 90 * time.Second, C, 155}, {2, P, 8 * time.Second, P, 1}}},
		{"never gets ready", 1, 1, []step{{2, C, 10 * time.Minute, C, 175}, {2, C, 10 * time.Minute, C, 10}}},
		{"dies while it starts", 1, 1, []step{{2, C, 3 * time.Second, C, 13}, {0, C, 40 * time.Second, C, 2}}},
		{"replaced between two lookups", 1, 1, []step{{2, C, 210 * ms, C, 1}, {3, P, 210 * ms, P, 1}}},
		{"failures count an interval apart", 3, 1, []step{
			{0, C, time.Second, P, 1}, {2, C, time.Second, P, 5}, {0, C, time.Second, P, 2}, {3, C, 116 * time.Second, P, 160}, {3, C, 2 * time.Second, C, 1}}},
		{"successes count an interval apart", 1, 2, []step{
			{0, C, 3 * time.Second, C, 9}, {2, P, time.Second, C, 1}, {3, P, 58 * time.Second, C, 1}, {3, P, 2 * time.Second, P, 1}}},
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
					if got := r.check("c").current().status; got != s.want || probes > s.probes {
						t.Errorf("step %d: %s after %d probes, want %s after at most %d", i, got, probes, s.want, s.probes)
					}
				}
			})
		})
	}
}

// Each step is what the service does, or a duration and the state after it. The check's interval is a minute, and its last
// regular probe was a second before the first step.
func TestGaps(t *testing.T) {
	type def = catalog.CheckDefinition
	const restart = "closes; 300ms unconfirmed; opens; 300ms passing; "
	for _, c := range []struct {
		name   string
		def    def
		script string
	}{
		{"a restart", def{}, restart},
		{"a failure that lasts", def{}, "closes; 1900ms unconfirmed; 400ms critical; opens; 300ms passing"},
		{"a restart that answers with errors", def{}, "closes; 300ms unconfirmed; errs; 1500ms unconfirmed; 800ms critical"},
		{"a restart that hangs", def{}, "closes; 300ms unconfirmed; hangs; opens; 1800ms unconfirmed; 500ms critical"},
		{"a service that always answers slowly", def{}, "slows; 63s passing; closes; 300ms unconfirmed; opens; 3s unconfirmed; 400ms passing"},
		{"a regular probe hits the gap", def{}, "58500ms passing; closes; 400ms unconfirmed; 200ms critical"},
		{"gaps do not move the regular probe", def{}, restart + "57900ms passing; closes; 400ms unconfirmed; 200ms critical"},
		{"a new registration confirms nothing", def{}, "closes; 300ms unconfirmed; registers; 1s unconfirmed; opens; 300ms passing"},
		{"nor does an edit", def{SuccessBeforePassing: 3}, "closes; 300ms unconfirmed; edits; 1s unconfirmed; opens; 300ms passing"},
		{"which does not prolong the gap", def{}, "closes; 1500ms unconfirmed; edits; 1s critical"},
		{"the process exits", def{}, "closes; exits; 1ms critical"},
		{"the watch is faster than the exit", def{}, "closes; 300ms unconfirmed; exits; 1ms critical"},
		{"one success undoes a gap", def{SuccessBeforePassing: 3}, restart + restart},
		{"but no failure that has lasted", def{SuccessBeforePassing: 2}, "closes; 3s critical; opens; 59s critical; 2s passing"},
		{"a threshold of failures is as it was", def{FailuresBeforeCritical: 2}, "closes; 59s passing; 2s critical"},
		{"four restarts are no flapping", def{FlapLimit: 3}, strings.Repeat(restart, 4)},
		{"five are a crash loop", def{FlapLimit: 3, FlapWindow: 3 * time.Minute},
			strings.Repeat(restart, 4) + "closes; 300ms unconfirmed; opens; 300ms critical; 100s critical; 80s passing; " + restart},
		{"unless the limit allows them", def{FlapLimit: 12}, strings.Repeat(restart, 6) + "closes; 300ms unconfirmed; opens; 300ms critical"},
		{"or they are far apart", def{FlapLimit: 3, FlapWindow: 3 * time.Minute}, strings.Repeat(restart+"59400ms passing; ", 8)},
		{"or there is no limit", def{}, strings.Repeat(restart, 20)},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, socket := &fakeHost{status: catalog.Passing, sockets: []socketID{1}}, socketID(1)
				c.def.ID, c.def.ServiceID, c.def.TCP, c.def.Interval = "c", "web", "127.0.0.1:1", time.Minute
				r := h.run(t, c.def)
				for i, step := range strings.Split(strings.TrimSuffix(c.script, "; "), "; ") {
					switch socket++; step {
					case "closes":
						h.set(catalog.Critical, 0)
					case "opens":
						h.set(catalog.Passing, socket)
					case "errs":
						h.set(catalog.Critical, socket)
					case "hangs", "slows":
						h.mu.Lock()
						h.delay = map[string]time.Duration{"hangs": time.Hour, "slows": 3 * time.Second}[step]
						h.mu.Unlock()
					case "registers":
						r.Registered("c")
					case "edits":
						c.def.Timeout = time.Second
						r.Reconcile([]def{c.def}, map[string]catalog.Status{"c": catalog.Critical})
					case "exits":
						r.check("c").wake(wokenByProcess)
					default:
						text, want, _ := strings.Cut(step, " ")
						lasts, err := time.ParseDuration(text)
						advance(lasts)
						r.check("c").mu.Lock()
						got := cmp.Or(string(r.check("c").reportedAs), string(r.check("c").reported))
						r.check("c").mu.Unlock()
						if err != nil || got != want {
							t.Fatalf("step %d, %s: the check is %s (%v)", i, step, got, err)
						}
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
				if got := r.Listener("c"); got != c.want || r.check("c").current().status != c.host.status {
					t.Errorf("listener %q, status %s, want %q", got, r.check("c").current().status, c.want)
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

func TestARestartShowsWithoutAFailedProbe(t *testing.T) {
	for name, c := range map[string]struct {
		saved     socketID
		sockets   []socketID // at each probe
		restarted []bool
	}{
		"between two polls":        {0, []socketID{1, 2, 2}, []bool{false, true, false}},
		"while the agent was down": {1, []socketID{2, 2}, []bool{true, false}},
		"only the agent restarts":  {1, []socketID{1, 1}, []bool{false, false}},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &fakeHost{}
			w := newListenerPoller(h, nil).newWatch()
			defer w.close()

			target := targetSocket{id: c.saved}
			for n, socket := range c.sockets {
				h.set(catalog.Passing, socket)
				w.dialing("127.0.0.1:80")

				target = target.after(w)
				if target.restarted != c.restarted[n] || target.id != socket {
					t.Errorf("%s: after probe %d: %+v", name, n, target)
				}
			}
		})
	}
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
