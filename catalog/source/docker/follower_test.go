package docker

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog/pkg/testwait"
)

// follower runs a watcher and records its reports.
type follower struct {
	t       *testing.T
	reports chan string // the engine's name and the running containers
	last    string
	exits   map[string]chan struct{} // by container; closing one ends its process
}

func follow(t *testing.T, socket string, exits map[string]chan struct{}, others ...string) *follower {
	f := &follower{t: t, reports: make(chan string, 100), exits: exits}
	ctx, stop := context.WithCancel(context.Background())
	w := NewWatcher(WatcherConfig{
		Engine: NewEngine(append([]string{socket}, others...)...), Logger: slog.New(slog.DiscardHandler),
		Tell: func(all map[string]*Container, name string, current bool) {
			if !current {
				name += " left"
			}
			var ids []string
			for id, c := range all {
				if h := c.State.Health; h != nil {
					id += "=" + h.Status
				}
				ids = append(ids, id)
			}
			slices.Sort(ids)
			f.reports <- name + ": " + strings.Join(ids, " ")
		},
		Behind: func(err error) { f.reports <- "behind" },
		Exited: func(ctx context.Context, id string, _ int) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-f.exits[id]:
				return nil
			}
		},
	})
	done := make(chan struct{})
	go func() { defer close(done); w.Run(ctx) }()
	t.Cleanup(func() { stop(); <-done })
	return f
}

// want waits for a report.
func (f *follower) want(what string) {
	f.t.Helper()
	deadline := time.After(testwait.Timeout)
	for f.last != what {
		select {
		case f.last = <-f.reports:
		case <-deadline:
			f.t.Fatalf("last report %q, want %q", f.last, what)
		}
	}
}
