package cluster

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestProbeGate(t *testing.T) {
	start := time.Now()
	type step struct {
		after    time.Duration
		inSync   bool
		unproven int // -1: none, and the last verdict is still on its way
		want     bool
	}
	for name, steps := range map[string][]step{
		"not in line":                     {{0, false, 0, false}, {time.Hour, false, 0, false}},
		"nothing to wait for":             {{0, true, 0, true}},
		"a probe comes":                   {{0, true, 2, false}, {time.Second, true, 1, false}, {2 * time.Second, true, 0, true}},
		"its verdict is on its way":       {{0, true, 1, false}, {1, true, -1, false}, {2, true, 0, true}},
		"a probe does not come":           {{0, true, 1, false}, {firstProbeTimeout - 1, true, 1, false}, {firstProbeTimeout, true, 1, true}},
		"out of line again":               {{0, true, 0, true}, {1, false, 0, false}, {2, true, 0, true}},
		"later checks are not waited for": {{0, true, 0, true}, {1, false, 1, false}, {2, true, 1, true}},
		"out of line while waiting":       {{0, true, 1, false}, {1, false, 1, false}, {2, true, 1, false}, {3, true, 0, true}},
	} {
		t.Run(name, func(t *testing.T) {
			unproven := 0
			changed := make(chan struct{})
			p := probeGate{unproven: func() []string { return make([]string, max(unproven, 0)) }, changed: func() <-chan struct{} { return changed }}
			p.arrived = func() (bool, <-chan struct{}) {
				if unproven < 0 {
					return false, changed
				}
				return true, nil
			}
			for i, l := range steps {
				unproven = l.unproven
				got, progress := p.open(l.inSync, start.Add(l.after))
				if got != l.want || (progress != nil) != (l.inSync && !l.want) {
					t.Errorf("step %d: %t, to be woken: %t; want %t", i, got, progress != nil, l.want)
				}
			}
		})
	}
}

func TestNamesOfDatacentersFitAPacket(t *testing.T) {
	var log bytes.Buffer
	tags := &Tags{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	if got := tags.joinDatacenters([]string{"dc2", "dc3"}, 7); got != "dc2 dc3" || log.String() != "" {
		t.Errorf("two: %q, log %q", got, &log)
	}
	long := strings.Repeat("x", 58)
	got := tags.joinDatacenters([]string{long, long, long, long, long, long}, 200)
	if n := len(strings.Fields(got)); n != 3 || len(got) > 200 || !strings.Contains(log.String(), "told=3") {
		t.Errorf("%d of six names, log %q", n, &log)
	}
	if got := tags.joinDatacenters(nil, 200); got != "" {
		t.Errorf("none: %q", got)
	}
}
