//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
	"muster/contrib/percentile"
)

const (
	settleTime = 5 * time.Second
	pauseTime  = 8 * time.Second
	// failures is how many single failures are timed under load.
	failures = 20
)

// bench is one run with a number of peers.
type bench struct {
	options
	size  int
	table io.Writer

	cluster        *fleet.Cluster
	server, client *fleet.Agent
	crowd          *crowd
}

func (b *bench) row(what, value, wanted string) {
	fmt.Fprintf(b.table, "%s\t%s\t%s\n", what, value, wanted)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

func (b *bench) run(ctx context.Context, dir string) (err error) {
	b.cluster = fleet.New(fleet.Options{Muster: b.muster, Dir: dir, Net: b.net + ".1", Servers: 1, Clients: 1})
	b.server, b.client = b.cluster.Servers()[0], b.cluster.Last()
	defer func() { err = errors.Join(err, b.cluster.KillAll()) }()
	for _, a := range b.cluster.Agents {
		a.Settings["enable_debug"] = b.profile != ""
	}
	if err := b.startAgent(ctx, b.server, ""); err != nil {
		return err
	}
	b.crowd = &crowd{net: b.net, server: b.server.IP + ":8300"}
	defer func() { err = errors.Join(err, b.cluster.KillAll(), b.crowd.close()) }() // the agents would keep the peers busy
	if err := b.crowd.start(ctx, b.size, b.server, b.client); err != nil {
		return err
	}
	if err := b.settle(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := b.startAgent(ctx, b.client, "30"); err != nil { // a client sets that by itself after a minute
		return err
	}
	b.row("the client starts without data, until it answers", seconds(time.Since(began)), "")
	for _, step := range []func(context.Context) error{b.idle, b.underLoad, b.pause} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// startAgent starts a real agent with a value of GOGC, and waits until it answers.
func (b *bench) startAgent(ctx context.Context, a *fleet.Agent, gogc string) error {
	if err := errors.Join(os.Setenv("GOGC", gogc), a.Start()); err != nil {
		return err
	}
	return b.cluster.AwaitUp(ctx, a)
}

// cpuDuring adds a row with the CPU time of the server, the client and the peers while f runs.
func (b *bench) cpuDuring(what, wanted string, f func() error) error {
	pids, began := []int{b.server.PID(), b.client.PID(), os.Getpid()}, time.Now()
	used := make([]time.Duration, len(pids))
	add := func(sign time.Duration) error {
		for i, pid := range pids {
			cpu, err := fleet.CPUTime(pid)
			if err != nil {
				return err
			}
			used[i] += sign * cpu
		}
		return nil
	}
	if err := errors.Join(add(-1), f(), add(1)); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	percent := func(i int) float64 { return 100 * used[i].Seconds() / time.Since(began).Seconds() }
	b.row("CPU of server; client; peers: "+what, fmt.Sprintf("%.0f; %.1f; %.0f %%", percent(0), percent(1), percent(2)), wanted)
	return nil
}

// watch waits for a time. With -profile it saves CPU profiles of some agents meanwhile.
func (b *bench) watch(ctx context.Context, name string, d time.Duration, agents ...*fleet.Agent) error {
	if b.profile == "" {
		return wait.Sleep(ctx, d)
	}
	var all errgroup.Group
	for _, a := range agents {
		all.Go(func() error {
			var data fleet.Text
			err := b.cluster.Call(ctx, a, "GET", fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", d.Seconds()), nil, &data)
			return errors.Join(err, os.WriteFile(filepath.Join(b.profile, fmt.Sprintf("%d-%s-%s", b.size, name, a.Name)), []byte(data), 0o600))
		})
	}
	return all.Wait()
}

// settle waits until the catalog has not changed, and no feed has broken, for settleTime.
func (b *bench) settle(ctx context.Context) error {
	const tries = 12
	for range tries {
		index, feeds := b.crowd.copy.State().Applied(), b.crowd.feeds.Load()
		if err := wait.Sleep(ctx, settleTime); err != nil {
			return err
		}
		if index == b.crowd.copy.State().Applied() && feeds == b.crowd.feeds.Load() {
			return nil
		}
	}
	return fmt.Errorf("the cluster is not idle after %v", tries*settleTime)
}

func (b *bench) idle(ctx context.Context) error {
	if err := b.settle(ctx); err != nil {
		return err
	}
	if err := b.cpuDuring("idle", "", func() error { return b.watch(ctx, "idle", b.period, b.server, b.client) }); err != nil {
		return err
	}
	server, errServer := fleet.Memory(b.server.PID())
	client, errClient := fleet.Memory(b.client.PID())
	b.row("memory of server; client", fmt.Sprintf("%d; %d MiB", server>>20, client>>20), "")
	return errors.Join(errServer, errClient)
}

// underLoad changes the health of the active peers in turn. It measures CPU time, and then how fast a failure spreads.
func (b *bench) underLoad(ctx context.Context) error {
	loaded, stop := context.WithCancel(ctx)
	var load errgroup.Group
	load.Go(func() error { return b.flip(loaded) })
	feeds := b.crowd.feeds.Load()
	err := b.cpuDuring(fmt.Sprintf("%d changes a second", b.changes), "client 1 %", func() error { return b.watch(ctx, "load", b.period, b.server, b.client) })
	if err == nil {
		err = b.timeFailures(ctx)
	}
	stop()
	b.row("feeds that broke under that load", fmt.Sprint(b.crowd.feeds.Load()-feeds), "0")
	if err := errors.Join(err, load.Wait(), b.crowd.reportAll(catalog.Passing)); err != nil {
		return err
	}
	return fleet.Await(ctx, func(context.Context) error { return b.crowd.checkStatus(catalog.Passing) })
}

// flip changes checks at a steady rate until ctx ends. It makes up for the time in which this process did not run.
func (b *bench) flip(ctx context.Context) error {
	active, began := b.crowd.active(), time.Now()
	for n := 0; wait.Sleep(ctx, time.Until(began.Add(time.Duration(n)*time.Second/time.Duration(b.changes)))) == nil; n++ {
		if err := active[n%len(active)].report([]catalog.Status{catalog.Critical, catalog.Passing}[n/len(active)%2]); err != nil {
			return err
		}
	}
	return nil
}

// timeFailures fails single instances at the server. Each time starts before the request, so it includes the commit.
func (b *bench) timeFailures(ctx context.Context) error {
	var atPeers, atClient []time.Duration
	for n := range failures {
		set := func(status catalog.Status, output string) error {
			return b.cluster.Call(ctx, b.server, "PUT", "/v1/catalog/register", map[string]any{
				"Node": "timed", "Address": "10.0.0.1", "Service": map[string]any{"Service": "timed"},
				"Check": map[string]any{"Name": "timed", "ServiceID": "timed", "Status": status, "Output": output},
			}, nil)
		}
		if err := errors.Join(set(catalog.Passing, ""), b.awaitAnswer(ctx, "timed", true), wait.Sleep(ctx, wait.Jitter(300*time.Millisecond))); err != nil {
			return err
		}
		m := &marker{text: fmt.Appendf(nil, "failure-%04d", n), everywhere: make(chan time.Time, 1)}
		m.missing.Store(int64(b.size))
		b.crowd.marker.Store(m)
		began := time.Now()
		if err := errors.Join(set(catalog.Critical, string(m.text)), b.awaitAnswer(ctx, "timed", false)); err != nil {
			return err
		}
		atClient = append(atClient, time.Since(began))
		select {
		case at := <-m.everywhere:
			atPeers = append(atPeers, at.Sub(began))
		case <-time.After(5 * time.Second):
			return fmt.Errorf("a failure has not reached %d peers", m.missing.Load())
		}
	}
	b.crowd.marker.Store(nil)
	spread := func(all []time.Duration) string {
		slices.Sort(all)
		return seconds(percentile.Of(all, 50)) + "; " + seconds(percentile.Of(all, 100))
	}
	b.row("a failure under that load, until the last peer has it: median; longest", spread(atPeers), "0.25 s")
	b.row("the same, until the client's DNS has it", spread(atClient), "0.25 s")
	return nil
}

// answers reports whether the client's DNS has an instance of a service.
func (b *bench) answers(service string) (bool, error) {
	got, err := fleet.Query(b.client.DNS(), service+".service.consul", time.Second)
	if _, silent := errors.AsType[net.Error](err); silent {
		return false, err
	}
	return got == fleet.Found, nil
}

func (b *bench) awaitAnswer(ctx context.Context, service string, want bool) error {
	return fleet.Await(ctx, func(context.Context) error {
		got, err := b.answers(service)
		if err == nil && got != want {
			err = fmt.Errorf("the client answers for %s: %t, want %t", service, got, want)
		}
		return err
	})
}

// pause stops the server, fails the checks of all active peers, and lets the server continue.
func (b *bench) pause(ctx context.Context) error {
	if err := errors.Join(b.awaitAnswer(ctx, fragile, true), wait.Sleep(ctx, time.Second), syscall.Kill(b.server.PID(), syscall.SIGSTOP)); err != nil {
		return err
	}
	var watching errgroup.Group
	dropped := "not during the pause"
	err := b.cpuDuring(fmt.Sprintf("the server pauses for %v", pauseTime), "", func() error {
		watching.Go(func() error { return b.watch(ctx, "pause", pauseTime, b.client) })
		paused, cancel := context.WithTimeout(ctx, pauseTime)
		defer cancel()
		if err := errors.Join(wait.Sleep(ctx, 2*time.Second), b.crowd.reportAll(catalog.Critical)); err != nil {
			return err
		}
		for failed := time.Now(); wait.Sleep(paused, 250*time.Millisecond) == nil; { // seldom, because each query costs CPU time
			if found, err := b.answers(fragile); err == nil && !found {
				dropped = seconds(time.Since(failed))
				break
			}
		}
		return watching.Wait()
	})
	if err := errors.Join(err, syscall.Kill(b.server.PID(), syscall.SIGCONT)); err != nil {
		return err
	}
	b.row(fmt.Sprintf("%d checks fail in the pause: from the last until the client's DNS has all", len(b.crowd.active())), dropped, "")
	resumed := time.Now()
	var fed, committed time.Duration
	until := func(took *time.Duration, check func() error) {
		watching.Go(func() error {
			defer func() { *took = time.Since(resumed) }()
			return fleet.Await(ctx, func(context.Context) error { return check() })
		})
	}
	until(&fed, func() error { return b.crowd.checkFeeds(resumed) })
	until(&committed, func() error { return b.crowd.checkStatus(catalog.Critical) })
	err = b.cpuDuring(fmt.Sprintf("the %v after it", pauseTime), "", func() error { return b.watch(ctx, "after", pauseTime, b.server, b.client) })
	if err := errors.Join(err, watching.Wait()); err != nil {
		return err
	}
	b.row("after the pause, until all peers have a feed; the catalog has all failures", seconds(fed)+"; "+seconds(committed), "")
	return b.crowd.checkNodes()
}
