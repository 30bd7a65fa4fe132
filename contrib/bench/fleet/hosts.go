//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// hostKind is a row of the table of hosts: a client with some HTTP checks.
type hostKind struct {
	name     string
	checks   int
	interval string // "" means a default check. Consul has none, so it gets the same pace
	wanted   string
}

var hostKinds = []hostKind{
	{"idle", 0, "", "<= 0.95"},
	{"5 checks at 10 s", 5, "10s", "<= 1.0"},
	{"5 default checks", 5, "", "<= 0.8"},
	{"200 checks at 10 s", 200, "10s", "<= 0.76"},
}

const (
	// clientsOfAKind is how many clients each figure is the mean of.
	clientsOfAKind = 2
	// defaultPace is the interval of a default check.
	defaultPace = "1s"
)

// hostBench measures what a client costs its host. All programs run at the same time, so they meet the same noise.
type hostBench struct {
	options
	subjects []*subject // Consul is the last, if there is one
	table    figures
}

// measureHosts prints the table of hosts. It prints what it has measured also if a part fails.
func measureHosts(ctx context.Context, o options, all []*subject, out io.Writer) error {
	b := &hostBench{options: o, subjects: all}
	for _, s := range all {
		b.table.labels = append(b.table.labels, s.label)
	}

	var err error
	if o.quiet > 0 {
		err = b.measureChecks(ctx)
	}
	if err == nil && o.changing > 0 {
		err = b.measureChangingCatalog(ctx)
	}
	return errors.Join(b.table.print(out), err)
}

// replaceClusters gives each program a new cluster with one server. It starts no agent.
func (b *hostBench) replaceClusters(name string, clients int) error {
	for i, s := range b.subjects {
		if s.cluster != nil {
			if err := s.cluster.KillAll(); err != nil {
				return err
			}
		}

		s.cluster = fleet.New(fleet.Options{
			Muster: s.program, Dir: filepath.Join(b.dir, name, fmt.Sprint(i)), Net: fmt.Sprintf("%s.%d", b.net, i+1),
			Servers: 1, Clients: clients,
		})
		for _, a := range s.cluster.Agents {
			a.Settings["disable_update_check"] = true // Consul would ask its maker
			maps.Copy(a.Settings, s.settings)
		}
	}
	return nil
}

// start starts all clusters, and waits until each agent knows its leader.
func (b *hostBench) start(ctx context.Context) error {
	for _, s := range b.subjects {
		for _, a := range s.cluster.Agents {
			if err := a.Start(); err != nil {
				return err
			}

			var nodes []struct{}
			err := fleet.Await(ctx, func(ctx context.Context) error {
				return s.cluster.Call(ctx, a, "GET", "/v1/catalog/nodes", nil, &nodes)
			})
			if err != nil {
				return fmt.Errorf("%s: %w", s.label, err)
			}
		}
	}
	return nil
}

// measureChecks measures the rows of hostKinds.
func (b *hostBench) measureChecks(ctx context.Context) error {
	if err := b.replaceClusters("checks", clientsOfAKind*len(hostKinds)); err != nil {
		return err
	}

	var groups []*clientGroup // by kind, and then by program
	for k, kind := range hostKinds {
		for _, s := range b.subjects {
			g := &clientGroup{agents: s.cluster.Clients()[k*clientsOfAKind:][:clientsOfAKind]}
			groups = append(groups, g)
			defer g.backend.Close()

			if err := g.addServices(kind, s.program == b.consul); err != nil {
				return err
			}
		}
	}

	if err := b.start(ctx); err != nil {
		return err
	}
	if err := wait.Sleep(ctx, b.settle); err != nil {
		return err
	}
	if err := watchGroups(groups, func() error { return wait.Sleep(ctx, b.quiet) }); err != nil {
		return err
	}

	for k, kind := range hostKinds {
		row := groups[k*len(b.subjects):][:len(b.subjects)]
		b.recordCPU(kind.name, kind.wanted, row)
		for column, g := range row {
			b.table.set("  "+kind.name+": probes; wake-ups a second", "", column, fmt.Sprintf("%.1f; %.0f", g.probeRate, g.used.Wakeups))
		}
	}
	for column, g := range groups[:len(b.subjects)] {
		b.table.set("memory of an idle client", "", column, fmt.Sprintf("%.0f MiB", g.used.Anon))
	}
	return nil
}

// recordCPU records a share of a core for each program, and its multiple of Consul's.
func (b *hostBench) recordCPU(what, wanted string, row []*clientGroup) {
	for column, g := range row {
		text := fmt.Sprintf("%.3f %%", g.used.CPU)
		if b.consul != "" {
			text = fmt.Sprintf("%.2f (%s)", g.used.CPU/row[len(row)-1].used.CPU, text)
		}
		b.table.set(what+": CPU", wanted, column, text)
	}
}

// clientGroup is the clients of one program that do the same work.
type clientGroup struct {
	agents  []*fleet.Agent
	backend http.Server // answers their probes
	probes  atomic.Int64

	// The means of one client, which watchGroups sets:
	used      cost
	probeRate float64
}

// addServices gives each client its services. Each has a port of its own.
func (g *clientGroup) addServices(kind hostKind, consul bool) error {
	g.backend.Handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { g.probes.Add(1) })

	interval := kind.interval
	if interval == "" && consul {
		interval = defaultPace
	}

	for _, a := range g.agents {
		services := []map[string]any{}
		for i := range kind.checks {
			port, err := net.Listen("tcp", a.IP+":0")
			if err != nil {
				return err
			}
			go func() { _ = g.backend.Serve(port) }() // it ends with the backend

			check := map[string]string{"http": "http://" + port.Addr().String() + "/health"}
			if interval != "" {
				check["interval"] = interval
			}
			services = append(services, map[string]any{"name": fmt.Sprint("app", i), "port": port.Addr().(*net.TCPAddr).Port, "check": check})
		}
		a.Settings["services"] = services
	}
	return nil
}

// read returns the sum of the clients' counters.
func (g *clientGroup) read() (sum usage, err error) {
	for _, a := range g.agents {
		u, err := readUsage(a.PID())
		if err != nil {
			return sum, err
		}

		sum.cpu += u.cpu
		sum.wakeups += u.wakeups
		sum.anon += u.anon
	}
	return sum, nil
}

// watchGroups measures what the groups use while work runs.
func watchGroups(groups []*clientGroup, work func() error) (err error) {
	before := make([]usage, len(groups))
	for i, g := range groups {
		g.probes.Store(0)
		if before[i], err = g.read(); err != nil {
			return err
		}
	}

	began := time.Now()
	if err := work(); err != nil {
		return err
	}
	took := time.Since(began).Seconds()

	for i, g := range groups {
		after, err := g.read()
		if err != nil {
			return err
		}

		clients := float64(len(g.agents))
		g.probeRate = float64(g.probes.Load()) / took / clients
		g.used = cost{
			CPU:     100 * (after.cpu - before[i].cpu).Seconds() / took / clients,
			Wakeups: float64(after.wakeups-before[i].wakeups) / took / clients,
			Anon:    float64(after.anon) / 1024 / clients,
		}
	}
	return nil
}
