//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// maxAgents is how many clients fit into one cluster's addresses.
const maxAgents = 250

// crowd is one program's cluster of three servers and many real clients. Each client has five checked services.
type crowd struct {
	*fleet.Cluster
	options
	subject *subject
	figures *figures
	column  int
	open    map[openFigure]float64 // shared by all crowds
}

// part is a measurement that -parts can select.
type part struct {
	name    string
	measure func(*crowd, context.Context) error
}

// parts run in this order.
var parts = []part{
	{"pause", (*crowd).measurePause},
	{"changes", (*crowd).measureChanges},
	{"failures", (*crowd).measureFailures},
	{"services", (*crowd).measureServices},
}

// measureAgents runs the programs one after the other, so that each has the whole machine. It prints what it has measured
// also if a cluster collapses.
func measureAgents(ctx context.Context, o options, all []*subject, out io.Writer) error {
	backend, err := net.Listen("tcp", o.net+".0.1:0")
	if err != nil {
		return err
	}
	defer backend.Close()
	go func() {
		for conn, err := backend.Accept(); err == nil; conn, err = backend.Accept() {
			_ = conn.Close() // nothing was sent
		}
	}()
	table := &figures{}
	open := map[openFigure]float64{}
	var errs []error
	for i, s := range all {
		s.cluster = fleet.New(fleet.Options{Muster: s.program, Dir: filepath.Join(o.dir, fmt.Sprint(i)), Net: fmt.Sprintf("%s.%d", o.net, i+1), Servers: 3, Clients: o.agents})
		table.labels = append(table.labels, s.label)
		c := &crowd{Cluster: s.cluster, options: o, subject: s, figures: table, column: i, open: open}
		err := c.start(ctx, backend.Addr().String())
		for _, p := range parts {
			if err == nil && slices.Contains(o.parts, p.name) {
				err = p.measure(c, ctx)
			}
		}
		if err = errors.Join(err, c.KillAll()); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.label, err))
		}
	}
	return errors.Join(table.print(out), errors.Join(errs...))
}

func (c *crowd) record(what, wanted, format string, args ...any) {
	c.figures.set(what, wanted, c.column, fmt.Sprintf(format, args...))
}

// start starts the servers, and then all clients.
func (c *crowd) start(ctx context.Context, backend string) error {
	for i, a := range c.Clients() {
		var services []map[string]any
		for k := range 5 {
			name := "web"
			if k > 0 {
				name = fmt.Sprint("app", (i+k)%40)
			}
			services = append(services, map[string]any{"name": name, "port": 9000, "check": map[string]string{"tcp": backend, "interval": "10s"}})
		}
		a.Settings["services"] = services
	}
	for _, a := range c.Agents {
		a.Settings["disable_update_check"] = true // Consul would ask its maker
		maps.Copy(a.Settings, c.subject.settings)
	}
	if c.subject.enrolled {
		if err := c.Enroll(ctx); err != nil {
			return err
		}
	}
	if err := startAll(ctx, c.Servers()); err != nil {
		return err
	}
	if err := fleet.Await(ctx, c.CheckVoters); err != nil {
		return err
	}
	began := time.Now()
	if err := c.startClients(ctx); err != nil {
		return err
	}
	c.record(fmt.Sprintf("%d agents start, until all are healthy", c.agents), "", "%.1f s", time.Since(began).Seconds())
	if err := wait.Sleep(ctx, c.settle); err != nil {
		return err
	}
	return c.recordTotals("after the start")
}

// startClients starts each wave when the one before is healthy.
func (c *crowd) startClients(ctx context.Context) error {
	started := 0
	for wave := range slices.Chunk(c.Clients(), c.wave) {
		if err := startAll(ctx, wave); err != nil {
			return err
		}
		started += len(wave)
		if err := c.awaitHealthy(ctx, c.Servers()[0], started); err != nil {
			return err
		}
	}
	return nil
}

// startAll starts the agents that do not run yet.
func startAll(ctx context.Context, agents []*fleet.Agent) error {
	for _, a := range agents {
		if a.Running() {
			continue
		}
		if err := errors.Join(a.Start(), wait.Sleep(ctx, 30*time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// healthy returns how many instances of "web" pass in an agent's catalog.
func (c *crowd) healthy(ctx context.Context, a *fleet.Agent) (n int, err error) {
	err = fleet.Await(ctx, func(ctx context.Context) error {
		var entries []struct{}
		err := c.Call(ctx, a, "GET", "/v1/health/service/web?passing&stale", nil, &entries)
		n = len(entries)
		return err
	})
	return n, err
}

// pollInterval is the time between two calls of healthy.
const pollInterval = 250 * time.Millisecond

// awaitHealthy waits until an agent has exactly n healthy instances.
func (c *crowd) awaitHealthy(ctx context.Context, a *fleet.Agent, n int) error {
	const limit = 90 * time.Second
	for began := time.Now(); ; {
		got, err := c.healthy(ctx, a)
		if err != nil || got == n {
			return err
		}
		if time.Since(began) > limit {
			return fmt.Errorf("%s has %d healthy instances after %v, want %d", a.Name, got, limit, n)
		}
		if err := wait.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// recordFewest watches an agent for a while, and records the lowest number of healthy instances.
func (c *crowd) recordFewest(ctx context.Context, event string, a *fleet.Agent, d time.Duration, want int) error {
	fewest := c.agents
	for began := time.Now(); time.Since(began) < d; {
		n, err := c.healthy(ctx, a)
		if err = errors.Join(err, wait.Sleep(ctx, pollInterval)); err != nil {
			return err
		}
		fewest = min(fewest, n)
	}
	c.record(event+": fewest healthy", fmt.Sprint(want), "%d", fewest)
	return nil
}

// cpuTime returns the CPU time that some agents use together while work runs, and how long that takes.
func cpuTime(agents []*fleet.Agent, work func() error) (used, took time.Duration, err error) {
	total := func() (sum time.Duration) {
		for _, a := range agents {
			cpu, failed := fleet.CPUTime(a.PID())
			sum, err = sum+cpu, errors.Join(err, failed)
		}
		return sum
	}
	before, began := total(), time.Now()
	failed := work()
	used = total() - before
	return used, time.Since(began), errors.Join(failed, err)
}

// measurePause stops the servers' processes, as a hypervisor does.
func (c *crowd) measurePause(ctx context.Context) error {
	const pause, wanted = 8 * time.Second, "<= twice idle"
	signal := func(sig syscall.Signal) (err error) {
		for _, a := range c.Servers() {
			err = errors.Join(err, syscall.Kill(a.PID(), sig))
		}
		return err
	}

	idle := func(ctx context.Context) error { return wait.Sleep(ctx, 10*time.Second) }
	if _, err := c.recordCost(ctx, "when idle", "", idle); err != nil {
		return err
	}

	if _, err := c.recordCost(ctx, "while the servers pause for 8 s", wanted, func(ctx context.Context) error {
		return errors.Join(signal(syscall.SIGSTOP), wait.Sleep(ctx, pause), signal(syscall.SIGCONT))
	}); err != nil {
		return err
	}

	used, err := c.recordCost(ctx, "in the 8 s after that", wanted, func(ctx context.Context) error {
		return c.recordFewest(ctx, "the servers continue", c.Servers()[0], pause, c.agents)
	})
	if err != nil {
		return err
	}

	c.recordRatio("CPU of a server while all clients connect again", "<= 1.5", used.server)
	return nil
}

// leader waits until the servers agree on a leader.
func (c *crowd) leader(ctx context.Context) (leader *fleet.Agent, err error) {
	err = fleet.Await(ctx, func(ctx context.Context) error {
		leader, err = c.Leader(ctx)
		return err
	})
	return leader, err
}

// measureChanges flips the checks of external nodes. It sends one change after the other, so the rate stays below 100 a
// second as soon as a write takes more than 10 ms.
func (c *crowd) measureChanges(ctx context.Context) error {
	const rate, total = 100, 1000
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	used, err := c.recordCost(ctx, "at 100 changes of health a second", "<= 1 %", func(ctx context.Context) error {
		for i := range total {
			err := c.Call(ctx, leader, "PUT", "/v1/catalog/register", map[string]any{
				"Node": fmt.Sprint("x", i%51), "Address": c.net + ".0.2", "Service": map[string]string{"Service": "ext"}, // an odd number, so that each write flips
				"Check": map[string]string{"Name": "up", "ServiceID": "ext", "Status": []string{"passing", "critical"}[i%2]},
			}, nil)
			if err = errors.Join(err, wait.Sleep(ctx, time.Until(began.Add(time.Duration(i+1)*time.Second/rate)))); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	taken := total / time.Since(began).Seconds()
	c.record("  changes a second that the servers took", "100", "%.0f", taken)
	c.record("  CPU time for each change: client; server", "", "%.0f; %.0f µs", 1e6*used.client/total, 1e6*used.server/total)
	c.recordRatio("changes a second", "1", taken)
	c.recordRatio("CPU time of a client for each change", "", used.client)
	c.recordRatio("CPU time of a server for each change", "", used.server)
	return c.recordTotals("after the changes")
}

// measureFailures kills the leader, then all servers, and then a third of the clients.
func (c *crowd) measureFailures(ctx context.Context) error {
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	other := c.Servers()[(slices.Index(c.Servers(), leader)+1)%3]
	if err := errors.Join(leader.Stop(syscall.SIGKILL), c.recordFewest(ctx, "the leader is killed", other, 10*time.Second, c.agents), leader.Start()); err != nil {
		return err
	}
	if err := errors.Join(fleet.Await(ctx, c.CheckVoters), killAll(c.Servers()), wait.Sleep(ctx, 10*time.Second), startAll(ctx, c.Servers())); err != nil {
		return err
	}
	if leader, err = c.leader(ctx); err != nil {
		return err
	}
	if err := c.recordFewest(ctx, "all servers are back after 10 s", leader, 15*time.Second, c.agents); err != nil {
		return err
	}
	dead, began := c.agents/3, time.Now()
	if err := errors.Join(killAll(c.Clients()[:dead]), c.awaitHealthy(ctx, c.Last(), c.agents-dead)); err != nil {
		return err
	}
	c.record("a third of the agents is killed, until they are out", "", "%.1f s", time.Since(began).Seconds())
	return c.recordFewest(ctx, "after that", leader, 5*time.Second, c.agents-dead)
}

func killAll(agents []*fleet.Agent) (err error) {
	for _, a := range agents {
		err = errors.Join(err, a.Stop(syscall.SIGKILL))
	}
	return err
}

// measureServices counts the series of one client, and then registers many services there. It kills the other clients.
func (c *crowd) measureServices(ctx context.Context) error {
	const batch = 100
	a, registered := c.Last(), 0
	var text fleet.Text
	if c.Call(ctx, a, "GET", "/metrics", nil, &text) == nil { // Consul lacks this route
		c.record("series that a client exports", "<= 300", "%d", countSeries(string(text)))
	}
	if err := killAll(c.Clients()[:c.agents-1]); err != nil {
		return err
	}
	register := func(int) error {
		registered++
		service := map[string]any{"Name": fmt.Sprint("job", registered), "Port": 80, "Check": map[string]string{"TTL": "1h", "Status": "passing"}}
		return c.Call(ctx, a, "PUT", "/v1/agent/service/register", service, nil)
	}
	flip := func(i int) error {
		return errors.Join(c.Call(ctx, a, "PUT", "/v1/agent/check/"+[]string{"fail", "pass"}[i%2]+"/service:job1", nil, nil), wait.Sleep(ctx, 20*time.Millisecond))
	}
	repeat := func(n int, f func(int) error) error {
		for i := range n {
			if err := f(i); err != nil {
				return err
			}
		}
		return wait.Sleep(ctx, time.Second) // the sync counts too
	}
	for _, size := range []int{200, 2100} {
		if err := repeat(size-batch-registered, register); err != nil {
			return err
		}
		for i, f := range []func(int) error{register, flip} {
			used, _, err := cpuTime([]*fleet.Agent{a}, func() error { return repeat(batch, f) })
			if err != nil {
				return err
			}
			c.record(fmt.Sprintf("CPU of %s among %d services", []string{"a registration", "a change of status"}[i], size), "flat", "%.1f ms", 1000*used.Seconds()/batch)
		}
	}
	return nil
}

// countSeries counts the samples in Prometheus's text format.
func countSeries(text string) (n int) {
	for line := range strings.Lines(text) {
		if line != "\n" && !strings.HasPrefix(line, "#") {
			n++
		}
	}
	return n
}

// figures is a table with a column for each program. Its rows appear as they are measured.
type figures struct {
	labels []string
	rows   []figure
}

type figure struct {
	what, wanted string
	values       map[int]string // by column
}

func (f *figures) set(what, wanted string, column int, value string) {
	at := slices.IndexFunc(f.rows, func(r figure) bool { return r.what == what })
	if at < 0 {
		at, f.rows = len(f.rows), append(f.rows, figure{what, wanted, map[int]string{}})
	}
	f.rows[at].values[column] = value
}

func (f *figures) print(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintf(t, "\twanted\t%s\n", strings.Join(f.labels, "\t"))
	for _, r := range f.rows {
		fmt.Fprintf(t, "%s\t%s", r.what, r.wanted)
		for column := range f.labels {
			fmt.Fprintf(t, "\t%s", cmp.Or(r.values[column], "-"))
		}
		fmt.Fprintln(t)
	}
	return t.Flush()
}
