package agent

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func TestClosersUnwindInReverse(t *testing.T) {
	var c closers
	var order []string
	bad := errors.New("stuck")
	for _, name := range []string{"raft", "dns", "http"} {
		c.add(name, func() error {
			order = append(order, name)
			if name == "dns" {
				return bad
			}
			return nil
		})
	}
	err := c.closeAll()
	if got := strings.Join(order, " "); got != "http dns raft" {
		t.Errorf("closed in order %q", got)
	}
	if !errors.Is(err, bad) || !strings.Contains(err.Error(), "close dns") {
		t.Errorf("error %v", err)
	}
	if c.closeAll() != nil || len(order) != 3 {
		t.Error("a second closeAll did something")
	}
}

func TestLogsFanOut(t *testing.T) {
	var out bytes.Buffer
	l := newLogs(&out, slog.LevelInfo, false, false)
	log := l.With("component", "dns").WithGroup("q")
	ctx, cancel := context.WithCancel(t.Context())
	debug := l.Subscribe(ctx, slog.LevelDebug, true)
	warn := l.Subscribe(ctx, slog.LevelWarn, false)
	log.Debug("asked", "name", "a")
	log.Warn("odd", "name", "b")
	if got := out.String(); strings.Contains(got, "asked") || !strings.Contains(got, "component=dns q.name=b") {
		t.Errorf("agent's own log: %q", got)
	}
	if line := string(<-debug); !strings.Contains(line, `"msg":"asked","component":"dns","q":{"name":"a"}`) {
		t.Errorf("debug listener got %q", line)
	}
	if line := string(<-warn); !strings.Contains(line, "odd") {
		t.Errorf("warn listener got %q", line)
	}
	cancel()
	for range debug { // ends when the channel is closed
	}
	for range warn {
	}
	l.level.Set(slog.LevelDebug)
	log.Debug("now seen")
	if !strings.Contains(out.String(), "now seen") {
		t.Error("the level cannot be changed while running")
	}
}

func TestSlowListenerLosesLines(t *testing.T) {
	l := newLogs(&bytes.Buffer{}, slog.LevelInfo, false, false)
	lines := l.Subscribe(t.Context(), slog.LevelInfo, false)
	for range listenerBacklog + 50 {
		l.Info("line") // must not block
	}
	if len(lines) != listenerBacklog {
		t.Errorf("%d lines wait, want %d", len(lines), listenerBacklog)
	}
}

func TestWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		set := func(id string, s catalog.Status) {
			t.Helper()
			_, err := state.Apply(state.Applied()+1, &command.Register{
				Node:   catalog.Node{Name: "n1", Address: "10.0.0.1"},
				Checks: []*catalog.Check{{ID: id, Status: s}},
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		set("a", catalog.Passing)
		set("b", catalog.Critical)
		var seen []time.Duration
		w := newWitness("n1", state.Snapshot, func(d time.Duration) { seen = append(seen, d) })
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { w.run(ctx); close(done) }()
		w.saw("b", catalog.Critical, time.Now()) // is critical already: no news
		w.saw("a", catalog.Critical, time.Now())
		w.saw("gone", catalog.Critical, time.Now())
		time.Sleep(30 * time.Millisecond) // in the bubble's own time
		set("a", catalog.Critical)
		synctest.Wait()
		if len(seen) != 1 || seen[0] != 30*time.Millisecond {
			t.Errorf("observed %v, want one failure of 30ms", seen)
		}
		time.Sleep(2 * giveUp)
		set("b", catalog.Passing)
		synctest.Wait()
		if len(w.pending) != 0 {
			t.Errorf("still waits for %v", w.pending)
		}
		cancel()
		<-done
	})
}
