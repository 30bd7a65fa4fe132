//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"time"

	"muster/contrib/cluster/fleet"
)

// reading is what a crowd has used until some time.
type reading struct {
	at             time.Time
	client, server average
	traffic        int // bytes on the loopback interface, with headers
}

// average is what one of several agents uses.
type average struct{ cpuSeconds, mebibytes float64 }

func averageOf(agents []*fleet.Agent) (m average, err error) {
	for _, a := range agents {
		cpu, errCPU := fleet.CPUTime(a.PID())
		memory, errMemory := fleet.Memory(a.PID())
		if err := errors.Join(errCPU, errMemory); err != nil {
			return m, err
		}
		m.cpuSeconds += cpu.Seconds() / float64(len(agents))
		m.mebibytes += float64(memory) / (1 << 20) / float64(len(agents))
	}
	return m, nil
}

func (c *crowd) read() (r reading, err error) {
	r.at = time.Now()
	if r.client, err = averageOf(c.Clients()); err != nil {
		return r, err
	}
	if r.server, err = averageOf(c.Servers()); err != nil {
		return r, err
	}
	interfaces, err := os.ReadFile("/proc/net/dev")
	if err != nil {
		return r, err
	}
	r.traffic, err = field(string(interfaces), "lo")
	return r, err
}

// spent is the CPU time of one client and of one server during some work, in seconds.
type spent struct{ client, server float64 }

// recordCost records the share of a core that a client and a server use while work runs, and the traffic. wanted is for
// the client.
func (c *crowd) recordCost(ctx context.Context, when, wanted string, work func(context.Context) error) (spent, error) {
	before, err := c.read()
	if err != nil {
		return spent{}, err
	}
	if err := work(ctx); err != nil {
		return spent{}, err
	}
	after, err := c.read()
	if err != nil {
		return spent{}, err
	}

	took := after.at.Sub(before.at).Seconds()
	used := spent{
		client: after.client.cpuSeconds - before.client.cpuSeconds,
		server: after.server.cpuSeconds - before.server.cpuSeconds,
	}

	c.record("CPU of a client "+when, wanted, "%.2f %%", 100*used.client/took)
	c.record("CPU of a server "+when, "", "%.1f %%", 100*used.server/took)
	c.record("all traffic "+when, "", "%.0f kB/s", float64(after.traffic-before.traffic)/1000/took)
	return used, nil
}

// openFigure names a figure of a program's open cluster.
type openFigure struct{ program, what string }

// recordRatio records how an enrolled cluster's value compares with that of the same program's open cluster, which is
// measured first.
func (c *crowd) recordRatio(what, wanted string, value float64) {
	key := openFigure{c.subject.program, what}
	if !c.subject.enrolled {
		c.open[key] = value
		return
	}

	if open := c.open[key]; open > 0 {
		c.record("enrolled / open: "+what, wanted, "%.2f", value/open)
	}
}

// recordTotals records the memory of a client and of a server, and their CPU time so far.
func (c *crowd) recordTotals(when string) error {
	now, err := c.read()
	if err != nil {
		return err
	}
	c.record("CPU time so far "+when+": client; server", "", "%.2f; %.1f s", now.client.cpuSeconds, now.server.cpuSeconds)
	c.record("memory "+when+": client; server", "", "%.1f; %.0f MiB", now.client.mebibytes, now.server.mebibytes)
	return nil
}
