package probes

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// runFast starts a fast check with the ID "c", which probes at each full second. It returns after the third probe.
func (h *fakeHost) runFast(t *testing.T) (*Runner, *recorder) {
	o := &recorder{}
	r := newRunner(t, o, nil, func(c *Config) { c.MaxInitialDelay = 1 })
	r.listeners = newListenerPoller(h, r.cfg.Logger)

	r.kinds[catalog.KindHTTP] = periodic(10*time.Second, stateless(func(ctx context.Context, _ *catalog.CheckDefinition) Result {
		res := h.probe(ctx, &catalog.CheckDefinition{TCP: "127.0.0.1:1"})
		res.Unanswered = res.Status == catalog.Critical
		res.Refused = res.Unanswered
		return res
	}))

	r.Reconcile([]catalog.CheckDefinition{fastCheck("c")}, map[string]catalog.Status{"c": catalog.Passing})
	advance(2 * time.Second)
	return r, o
}

// The watch and the regular probes have their own phases. No phase may delay the failure by a second probe.
func TestAClosedSocketNeedsNoSecondProbe(t *testing.T) {
	for closes := 10 * time.Millisecond; closes <= time.Second; closes += 20 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			h := &fakeHost{status: catalog.Passing, sockets: []socketID{1}}
			r, _ := h.runFast(t)
			r.listeners.timer.Reset(10 * time.Millisecond) // a look now comes right after each regular probe

			advance(closes)
			h.set(catalog.Critical)
			advance(listenerPoll)

			if got := r.check("c").current().status; got != catalog.Critical {
				t.Errorf("the socket closes %v after a probe, and the check is %s after %v", closes, got, listenerPoll)
			}
		})
	}
}

// A prompt program begins to take 2 s, and is restarted some time after that.
func TestARestartWithoutAFailureSetsANewPace(t *testing.T) {
	replaceSocket := func(h *fakeHost, _ *Runner) { h.set(catalog.Passing, 2) }
	endDrain := func(_ *fakeHost, r *Runner) { r.Recheck("c") }
	deploy := func(h *fakeHost, r *Runner) {
		replaceSocket(h, r)
		advance(5 * time.Second)
		endDrain(h, r)
	}

	for _, c := range []struct {
		name    string
		after   time.Duration
		restart func(*fakeHost, *Runner)
		want    catalog.Condition // 20 s later
	}{
		{"no restart", 0, func(*fakeHost, *Runner) {}, health.Late},
		{"the socket is replaced", 0, replaceSocket, ""},
		{"a drain ends", 0, endDrain, ""},
		{"a drain ends after slow probes of the new program", 0, deploy, ""},
		{"the watch sees the new socket during the first slow probe", 1500 * time.Millisecond, replaceSocket, ""},
		{"a drain ends during the first slow probe", 1500 * time.Millisecond, endDrain, ""},
		{"the socket of a slow program is replaced", 10 * time.Second, replaceSocket, health.Late},
		{"the drain of a slow program ends", 10 * time.Second, endDrain, health.Late},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &fakeHost{status: catalog.Passing, sockets: []socketID{1}}
			r, o := h.runFast(t)

			h.mu.Lock()
			h.delay = 2 * time.Second
			h.mu.Unlock()
			advance(c.after)

			c.restart(h, r)
			advance(20 * time.Second)

			reports := o.take()
			if last := reports[len(reports)-1]; last.condition != c.want {
				t.Errorf("%s: the condition is %q, want %q", c.name, last.condition, c.want)
			}
		})
	}
}

func TestOnlyAClosedPortMayBeARestart(t *testing.T) {
	th := thresholdsOf(new(fastCheck("c")))
	for name, c := range map[string]struct {
		failure Result
		want    bool
	}{
		"a refused connection": {Result{Status: catalog.Critical, Unanswered: true, Refused: true}, true},
		"a reset or a timeout": {Result{Status: catalog.Critical, Unanswered: true}, false},
		"an error reply":       {Result{Status: catalog.Critical}, false},
	} {
		v, _ := initialState(catalog.Passing, th).next(c.failure, time.Now(), byInterval, th)
		if output := v.output(c.failure, th, catalog.MaxCheckOutput); strings.Contains(output, "may be a restart") != c.want {
			t.Errorf("%s has the output %q", name, output)
		}
	}
}

func TestOnlyAClosedPortIsRefused(t *testing.T) {
	hangsUp := listen(t, func(*net.TCPConn) {})

	for address, want := range map[string]bool{closedPort(t): true, hangsUp: false} {
		for kind, res := range map[string]Result{
			"HTTP": runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: "http://" + address}, longTimeout),
			"gRPC": runProbe(t, openGRPC, catalog.CheckDefinition{GRPC: address}, longTimeout),
			"TCP":  runProbe(t, openTCP, catalog.CheckDefinition{TCP: address, Expect: "hello"}, longTimeout),
		} {
			if !res.Unanswered || res.Refused != want {
				t.Errorf("%s: %+v, want no reply, and Refused to be %v", kind, res, want)
			}
		}
	}
}
