package leader

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func TestHoldsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := recordState{state.New()}, time.Now()
		apply := func(c command.Command) {
			if _, err := s.Apply(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		hold := func(node string, until time.Time) {
			apply(&command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Node: node}, Until: until}})
		}
		apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
		hold("never", time.Time{})
		hold("past", start.Add(-time.Hour))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go (&holdClock{applier: s, snapshot: s.Snapshot, log: slog.New(slog.DiscardHandler)}).run(ctx)
		time.Sleep(time.Second)
		for _, node := range []string{"extended", "one", "two"} {
			hold(node, start.Add(10*time.Second))
		}
		hold("extended", start.Add(time.Hour))
		for _, step := range []struct {
			at   time.Duration
			want string
		}{{9 * time.Second, "extended never one two"}, {11 * time.Second, "extended never"}, {time.Hour + time.Second, "never"}} {
			time.Sleep(time.Until(start.Add(step.at)))
			var got []string
			holds, _ := s.Snapshot().Holds()
			for _, h := range holds {
				got = append(got, h.Selection.Node)
			}
			if strings.Join(got, " ") != step.want {
				t.Errorf("after %v: %q are held, want %s", step.at, got, step.want)
			}
		}
	})
}
