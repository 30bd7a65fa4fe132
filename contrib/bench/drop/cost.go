//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

const (
	// costChecks is the number of checks, each with its own socket, that the cost of the listener watch is measured
	// with.
	costChecks = 100
	// costTarget is the most CPU that the watch may add, in percent of a core.
	costTarget = 0.3
)

// cost is the CPU time of two clients with the same checks, in percent of a core.
type cost struct {
	Watching float64 `json:"watching"`
	Off      float64 `json:"off"` // with disable_listener_watch
	Machine  float64 `json:"load_average"`
}

func (c *cost) added() float64 { return c.Watching - c.Off }

// cost restarts both clients, one without the listener watch, and compares their CPU time.
func (b *bench) cost(ctx context.Context, lasts time.Duration) (*cost, error) {
	watching, off := b.Clients()[0], b.Clients()[1]
	off.Settings["disable_listener_watch"] = true
	for _, a := range b.Clients() {
		if err := a.Stop(syscall.SIGTERM); err != nil {
			return nil, err
		}
		if err := a.Start(); err != nil {
			return nil, err
		}
	}
	if err := b.AwaitHealthy(ctx); err != nil {
		return nil, err
	}
	for i := range costChecks {
		l, err := net.Listen("tcp", fmt.Sprintf("%s.%d:0", b.net, firstIP))
		if err != nil {
			return nil, err
		}
		defer l.Close()
		go serve(l) // until it is closed
		def := map[string]any{"name": fmt.Sprintf("cost-%d", i), "http": "http://" + l.Addr().String(), "interval": "10s"}
		for _, a := range b.Clients() {
			if err := b.Call(ctx, a, "PUT", "/v1/agent/check/register", def, nil); err != nil {
				return nil, err
			}
		}
	}
	_ = wait.Sleep(ctx, 5*time.Second) // for the first probes
	var watched []struct{ CheckID string }
	if err := b.Call(ctx, watching, "GET", "/v1/agent/checks/standing?filter=Listener==watched", nil, &watched); err != nil {
		return nil, err
	}
	if len(watched) != costChecks {
		return nil, fmt.Errorf("%s watches %d of %d checks", watching.Name, len(watched), costChecks)
	}
	before, err := cpuTimes(watching, off)
	if err != nil {
		return nil, err
	}
	_ = wait.Sleep(ctx, lasts)
	after, err := cpuTimes(watching, off)
	if err != nil {
		return nil, err
	}
	percent := func(i int) float64 { return 100 * (after[i] - before[i]).Seconds() / lasts.Seconds() }
	load, err := loadAverage()
	return &cost{Watching: percent(0), Off: percent(1), Machine: load}, err
}

// cpuTimes returns the CPU time of each agent's process so far.
func cpuTimes(agents ...*fleet.Agent) ([]time.Duration, error) {
	var out []time.Duration
	for _, a := range agents {
		used, err := fleet.CPUTime(a.PID())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", a.Name, err)
		}
		out = append(out, used)
	}
	return out, nil
}
