package consul

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// Consul loses services in several ways. The test counts how many of 20 copies muster keeps over time.
func TestLosses(t *testing.T) {
	type checkpoint struct {
		after time.Duration
		want  int
		says  string // expected in the status
	}
	for _, c := range []struct {
		name        string
		left        int // services that Consul still has
		mute        bool
		resets      int
		checkpoints []checkpoint
	}{
		{"a few are deregistered", 15, false, 0, []checkpoint{{0, 15, ""}}},
		{"most are missing at once", 2, false, 0, []checkpoint{{0, 20, "18 of 20 services are missing at once"}, {9 * time.Minute, 20, "kept until"}, {11 * time.Minute, 2, ""}}},
		{"one is missing after a restore", 19, false, 1, []checkpoint{{0, 20, "kept until"}, {11 * time.Minute, 19, ""}}},
		{"Consul is silent", 20, true, 0, []checkpoint{{0, 20, ""}, {71 * time.Hour, 20, ""}, {73 * time.Hour, 0, ""}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			muster, consul := newTable(t), newTable(t)
			services := func(n int) {
				line := "h 10.0.0.1"
				for i := range n {
					line += fmt.Sprintf(" s%d:%d", i, 8000+i)
				}
				consul.drop("h ")
				consul.set(line)
			}
			reported := ""
			w := serviceCopier{
				to: &musterSide{applyTo{muster}, muster.state.Snapshot}, keep: 72 * time.Hour, lossGuard: lossGuard{settle: SettleTime}, direction: func() Direction { return ToMuster("dc1") },
				report: func(_ int, err error) {
					if reported = ""; err != nil {
						reported = err.Error()
					}
				},
			}
			round := func(v view, at time.Time) {
				v.hosts = HostsOf(consul.state.Snapshot())
				to, _ := w.to.current()
				w.round(context.Background(), v, to, at)
			}
			begin := time.Now()
			services(20)
			round(view{known: true}, begin)
			services(c.left)
			v := view{known: !c.mute, resets: c.resets}
			round(v, begin)
			for _, l := range c.checkpoints {
				round(v, begin.Add(l.after))
				if got := len(muster.state.Snapshot().InstancesOn("h")); got != l.want {
					t.Errorf("after %v: %d copies, want %d", l.after, got, l.want)
				}
				if !strings.Contains(reported, l.says) || l.says == "" && reported != "" {
					t.Errorf("after %v: status %q, want %q", l.after, reported, l.says)
				}
			}
		})
	}
}

// applyTo is an applier for a table.
type applyTo struct{ *table }

func (a applyTo) Apply(_ context.Context, c command.Command) (command.Result, error) {
	return a.apply(c), nil
}

func TestAttemptsWaitLongerEachTime(t *testing.T) {
	a := attempts{}
	change := func(port int) []Change {
		return []Change{{Register: &command.Register{Node: catalog.Node{Name: "h"}, Instance: &catalog.Instance{ID: "s", Port: port}}}}
	}
	now, port := time.Now(), 80
	for _, step := range []struct {
		after time.Duration
		port  int
		sent  bool
	}{{0, 80, true}, {time.Millisecond, 80, false}, {time.Second, 80, true}, {time.Second, 80, false}, {time.Second, 80, true}, {0, 81, true}, {0, 80, true}} {
		now, port = now.Add(step.after), step.port
		due, next := a.due(change(port), now)
		if sent := len(due) > 0; sent != step.sent || !sent && (next <= 0 || next > 2*time.Second) {
			t.Errorf("port %d after %v more: sent %v, next in %v", step.port, step.after, sent, next)
		}
		a.record(due, now, nil)
	}
}
