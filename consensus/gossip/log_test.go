package gossip

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay/delaytest"
)

func TestLibraryLog(t *testing.T) {
	for _, tc := range []struct{ line, want string }{
		{"[ERR] memberlist: Push/Pull with b failed: EOF", `level=DEBUG msg=gossip event="Push/Pull with b failed: EOF"`},
		{"[WARN] memberlist: Refuting a suspect message (from: b)", `level=DEBUG msg`},
		{"[INFO] memberlist: Suspect b has failed, no acks received", `level=DEBUG msg=gossip event="Suspect b`},
		{"[DEBUG] memberlist: Stream connection from=10.0.0.9:1", `level=DEBUG-4`},
		{"without a level", `level=DEBUG msg=gossip event="without a level"`},
	} {
		var j logBuffer
		r := newAsyncLog(slog.New(slog.NewTextHandler(&j, &slog.HandlerOptions{Level: slog.LevelDebug - 4})))
		go r.run()
		newLibraryLogger(r, nil).Print(tc.line)
		r.close()
		if got := strings.Join(j.lines(), ""); !strings.Contains(got, tc.want) {
			t.Errorf("%s\nis %q, want %q", tc.line, got, tc.want)
		}
	}
}

func TestAMemberThatIsTooOldIsNamedAndStays(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		var log logBuffer
		upgraded := network.agent("s1", withDir(t.TempDir()), func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		pools := form(t, upgraded,
			network.agent("last", func(c *Config) { c.Level = catalog.MinLevel }),
			network.agent("old", func(c *Config) { c.Level = catalog.MinLevel - 1 }))
		time.Sleep(time.Minute)

		lines := log.lines("level=ERROR", "too old")
		if len(lines) != 1 || !strings.Contains(lines[0], "member=old") {
			t.Errorf("the log has %q, want one line about the old member", lines)
		}

		// After an upgrade, an agent knows the old member from its saved list, and never sees it join.
		stop(t, pools[0])
		upgraded.Bind = pools[0].Addr()
		join(t, start(t, upgraded), pools[1])
		time.Sleep(time.Minute)

		if lines := log.lines("level=ERROR", "too old"); len(lines) != 2 {
			t.Errorf("after a restart, the log has %q, want a second line", lines)
		}
	})
}

// A warning of the library is logged as one only if it persists.
func TestPersistentLibraryWarning(t *testing.T) {
	for _, tc := range []struct {
		name     string
		count    int
		interval time.Duration
		want     int
	}{
		{"burst", 100, 10 * time.Millisecond, 0},
		{"rare", 100, persistentGap + time.Second, 0},
		{"too few", persistentCount - 1, 5 * time.Second, 0},
		{"every second", 25, time.Second, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var j logBuffer
			r := newAsyncLog(slog.New(slog.NewTextHandler(&j, nil)))
			go r.run()
			log := newLibraryLogger(r, nil)
			for i := range tc.count {
				log.Printf("[WARN] memberlist: something is wrong with member n%d", i)
				time.Sleep(tc.interval)
			}
			r.close()
			if lines := j.lines("level=WARN", "gossip trouble", "something is wrong"); len(lines) != tc.want {
				t.Errorf("%s: logged %v, want %d lines", tc.name, lines, tc.want)
			}
		})
	}
}

// An agent whose UDP port is blocked logs the warning that the manual describes.
func TestBlockedUDPIsLogged(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		var j logBuffer
		form(t, network.agent("a", defaultTiming, withLog(&j)), network.agent("b", defaultTiming))
		network.mute.Store(true)
		time.Sleep(15 * time.Second)
		if lines := j.lines("level=WARN", "gossip trouble", "network may be misconfigured"); len(lines) != 1 {
			t.Errorf("logged %v", j.lines())
		}
	})
}

// A repeated line is logged once per interval, with the number of suppressed ones.
func TestThrottledLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j logBuffer
		r := newAsyncLog(slog.New(slog.NewTextHandler(&j, nil)))
		go r.run()
		for range 1000 {
			r.throttled("x", slog.LevelWarn, "x")
		}
		r.throttled("y", slog.LevelWarn, "y")
		time.Sleep(throttleInterval)
		r.throttled("x", slog.LevelWarn, "x")
		r.close()
		if x, y := j.lines("msg=x"), j.lines("msg=y"); len(x) != 2 || len(y) != 1 || !strings.Contains(x[1], "more_before=999") {
			t.Errorf("%v, %v", x, y)
		}
	})
}

// A blocked log does not block callers, and dropped lines are counted.
func TestDroppedLogLines(t *testing.T) {
	var j logBuffer
	r := newAsyncLog(slog.New(slog.NewTextHandler(&j, nil)))
	for range 300 {
		r.log(slog.LevelInfo, "line")
	}
	go r.run()
	r.close()
	if len(j.lines("msg=line")) != 256 || len(j.lines("were lost", "lines=44")) != 1 {
		t.Errorf("%d lines, %v", len(j.lines()), j.lines("lost"))
	}
}

func TestAStarvedAgentBlamesNoNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j logBuffer
		r := newAsyncLog(slog.New(slog.NewTextHandler(&j, nil)))
		go r.run()

		agent := delaytest.Start(t)
		log := newLibraryLogger(r, agent.Meter)
		for range 60 {
			log.Print("[WARN] memberlist: UDP probes failed")
			agent.Stall(time.Second)
		}

		r.close()
		if lines := j.lines("gossip trouble"); len(lines) > 0 {
			t.Errorf("logged %v", lines)
		}
	})
}

func TestOnlyAFailureOfAKnownMemberIsLogged(t *testing.T) {
	var j logBuffer
	r := newAsyncLog(slog.New(slog.NewTextHandler(&j, nil)))
	go r.run()

	table := newMemberTable("self", retention{72 * time.Hour, 24 * time.Hour}, r, nil)
	table.merge([]tombstone{{Name: "old", Addr: at1, Meta: meta{ID: "i", Run: 1}, Age: time.Hour}})
	table.markAlive("known", at2, meta{ID: "j", Run: 1})
	table.markDead("known")

	r.close()
	if len(j.lines("member=old")) != 0 || len(j.lines("member failed", "member=known")) != 1 {
		t.Errorf("logged %v", j.lines())
	}
}
