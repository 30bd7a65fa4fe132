package probes

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay/delaytest"
)

// delayedRunner returns a Runner whose own delay the test decides.
func delayedRunner(t *testing.T, o *recorder) (*Runner, *delaytest.Process) {
	agent := delaytest.Start(t)
	r := newRunner(t, o, nil, func(cfg *Config) {
		cfg.MaxInitialDelay = time.Nanosecond
		cfg.OwnDelay = agent.Meter
	})

	return r, agent
}

// The agent is delayed from the third second on. A probe needs 400 ms of its running time, or hangs from then on.
func TestOwnDelayBlamesNoInstance(t *testing.T) {
	stall := func(p *delaytest.Process) { p.Stall(25 * time.Second) }
	starve := func(p *delaytest.Process) {
		p.Stall(300 * time.Millisecond)
		p.Starve(25*time.Second, 125*time.Millisecond)
	}

	for _, c := range []struct {
		name     string
		interval time.Duration
		delay    func(*delaytest.Process)
		hangs    bool
		want     string
	}{
		{"a starved agent finds nothing late", 0, starve, false, ""},
		{"it waits beyond a short timeout", time.Second, starve, false, ""},
		{"a stall outlasts the timeout", 0, stall, false, ""},
		{"a stall outlasts many short ones", time.Second, stall, false, ""},
		{"a hang still ends at the timeout", 0, starve, true, "9:late 13:critical"},
		{"or after a fair running time", time.Second, starve, true, "16:critical"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			o := &recorder{}
			r, agent := delayedRunner(t, o)

			reply := func(ctx context.Context, _ *catalog.CheckDefinition) Result {
				needs := 400 * time.Millisecond
				if c.hangs && time.Since(began) >= 3*time.Second {
					needs = time.Hour
				}
				if err := agent.Sleep(ctx, needs); err != nil {
					return errorResult(ctx, "reply", err)
				}
				return Result{Status: catalog.Passing}
			}
			r.kinds[catalog.KindHTTP] = periodic(10*time.Second, stateless(reply))

			def := catalog.CheckDefinition{ID: "c", HTTP: "http://127.0.0.1:1/", Interval: c.interval, Status: catalog.Passing}
			r.Reconcile([]catalog.CheckDefinition{def}, nil)
			advance(3 * time.Second)
			c.delay(agent)
			advance(5 * time.Second)

			var blames []string
			for _, report := range o.take() {
				at := int(report.seen.Sub(began).Seconds())
				if report.status == catalog.Critical {
					blames = append(blames, fmt.Sprint(at, ":critical"))
					break
				}
				if report.condition != "" {
					blames = append(blames, fmt.Sprint(at, ":", report.condition))
				}
			}
			if got := strings.Join(blames, " "); got != c.want {
				t.Errorf("%s: %q, want %q", c.name, got, c.want)
			}
		})
	}
}

func TestAHeartbeatThatWaitedForTheAgentCounts(t *testing.T) {
	for waits, want := range map[bool]string{true: "passing", false: "critical"} {
		synctest.Test(t, func(t *testing.T) {
			o := &recorder{}
			r, agent := delayedRunner(t, o)
			r.Reconcile([]catalog.CheckDefinition{{ID: "c", TTL: 5 * time.Second, Status: catalog.Passing}}, nil)

			agent.Stall(8 * time.Second)
			advance(100 * time.Millisecond)
			if waits {
				if err := r.Update("c", catalog.Passing, ""); err != nil {
					t.Fatal(err)
				}
			}

			advance(time.Second)
			if got := o.statuses(); got != want {
				t.Errorf("a heartbeat waits: %t; the check reports %q, want %q", waits, got, want)
			}
		})
	}
}

func TestOnlyADelayedAgentRestrainsItsProbes(t *testing.T) {
	for _, c := range []struct {
		name         string
		stall, takes time.Duration
		wantAtOnce   int
	}{
		{"on time", 0, time.Millisecond, 100},
		{"delayed", time.Second, time.Millisecond, restrainedProbes},
		{"hung targets keep no turn", time.Second, time.Hour, 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &spy{takes: c.takes}
			r, agent := delayedRunner(t, &recorder{})
			r.stubProbe(s.probe)
			agent.Stall(c.stall)

			var defs []catalog.CheckDefinition
			for i := range 100 {
				defs = append(defs, tcpCheck(fmt.Sprint(i), time.Minute))
			}
			r.Reconcile(defs, nil)
			advance(300 * time.Millisecond)
			r.Close()

			if len(s.starts) != 100 || s.peak != c.wantAtOnce {
				t.Errorf("%s: %d probes, %d at once, want 100 and %d", c.name, len(s.starts), s.peak, c.wantAtOnce)
			}
		})
	}
}

func TestOwnDelayBringsNoSlowInstanceBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r, agent := delayedRunner(t, o)
		r.stubProbe((&spy{takes: 1400 * time.Millisecond}).probe)
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", time.Second)}, nil)

		agent.Starve(30*time.Second, 300*time.Millisecond)
		if got := o.statuses(); got == "" || strings.Contains(got, "passing") {
			t.Errorf("an instance that is slower than its timeout is %q", got)
		}
	})
}
