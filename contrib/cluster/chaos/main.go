//go:build linux

// Command chaos injects faults into a cluster of three servers and two clients, which run as processes in 127.0.0.0/8.
// It kills the leader, restarts each agent, kills a client, and kills all servers at once. Meanwhile it queries every
// agent every two milliseconds and writes keys.
//
// It prints the failed queries, the write gap after each leader kill, and how long a dead client stayed in DNS. It
// exits with 1 if a query failed, a write was lost, or a fault did not happen. contrib/cluster/chaos.sh builds and runs
// it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

type options struct {
	muster     string // path of the binary
	dir        string // for data and logs
	net        string // first three octets of all addresses
	kills      int    // of the leader
	restarts   int    // rounds of restarting every agent
	deaths     int    // of a client
	outages    int    // of all servers at once
	operations int    // rounds of all operations
	every      time.Duration
	pause      time.Duration // between faults
	within     time.Duration // limit for write gaps and detection times; 0: none
	seed       uint64
}

// The size of the cluster. The operations add spareServers.
const servers, clients, spareServers = 3, 2, 2

func main() {
	var o options
	flag.StringVar(&o.muster, "muster", "", "the binary to run")
	flag.StringVar(&o.dir, "dir", "", "directory for data and logs, which must be empty")
	flag.StringVar(&o.net, "net", "", "first three octets of the agents' addresses, such as 127.0.7 (default: random)")
	flag.IntVar(&o.kills, "kills", 20, "how often the leader is killed")
	flag.IntVar(&o.restarts, "restarts", 1, "how often each agent is restarted in turn")
	flag.IntVar(&o.deaths, "deaths", 20, "how often a client is killed")
	flag.IntVar(&o.outages, "outages", 1, "how often all servers are killed at once")
	flag.IntVar(&o.operations, "operations", 0, "how often all operator changes are made; they need two more servers")
	flag.DurationVar(&o.every, "every", 2*time.Millisecond, "time between two queries to one agent")
	flag.DurationVar(&o.pause, "pause", time.Second, "time between two faults, and the length of an outage")
	flag.DurationVar(&o.within, "within", 0, "fail if a write gap or the detection of a dead client takes longer (default: no limit)")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "seed of the random choices")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	r, err := run(ctx, o)
	stop()
	if r != nil {
		if err == nil {
			err = r.validate(o)
		}
		r.setVerdict(err)
		r.print(os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
}

// run injects all faults. It returns the report even after an error.
func run(ctx context.Context, o options) (r *report, err error) {
	if o.muster == "" || o.dir == "" {
		return nil, errors.New("-muster and -dir are needed")
	}
	r = &report{Seed: o.seed}
	rng := rand.New(rand.NewPCG(o.seed, 0))
	if o.net == "" {
		// Concurrent runs must not collide.
		o.net = fmt.Sprintf("127.%d.%d", 1+rng.IntN(254), rng.IntN(256))
	}
	spares := 0
	if o.operations > 0 {
		spares = spareServers
	}
	c := &cluster{fleet.New(fleet.Options{Muster: o.muster, Dir: o.dir, Net: o.net, Servers: servers, Spares: spares, Clients: clients})}
	defer func() {
		if err = errors.Join(err, c.KillAll()); ctx.Err() != nil {
			err = errors.New("interrupted")
		} else if err != nil {
			err = fmt.Errorf("%w (logs are in %s)", err, o.dir)
		}
	}()
	began := time.Now()
	if err := c.Start(ctx); err != nil {
		return r, err
	}
	r.FormedIn = seconds(time.Since(began))
	if err := c.populate(ctx); err != nil {
		return r, err
	}
	k, err := c.startStable(ctx)
	if err != nil {
		return r, fmt.Errorf("stable services: %w", err)
	}
	defer k.stop()
	q := c.startQuerier(o.every)
	w := c.startWriter()
	defer func() {
		w.stop()
		q.stop()
		r.collect(q, w)
	}()
	if err := c.injectFaults(ctx, o, rng, monitors{w, q, k}, r); err != nil {
		return r, err
	}
	if r.LostLocks, err = k.lostLocks(ctx); err != nil {
		return r, err
	}
	w.stop()
	r.Lost, err = c.lostWrites(ctx, w)
	return r, err
}

// monitors observe the cluster during the faults.
type monitors struct {
	writes  *writer
	queries *querier
	stable  *stableServices
}

// stayingSignals stop a client without making it leave.
var stayingSignals = []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}

// injectFaults runs the requested faults in sequence.
func (c *cluster) injectFaults(ctx context.Context, o options, rng *rand.Rand, f monitors, r *report) error {
	for range o.kills {
		if err := c.killLeader(ctx, f.writes, r); err != nil {
			return fmt.Errorf("kill of a leader: %w", err)
		}
		_ = wait.Sleep(ctx, o.pause)
	}
	for range o.restarts {
		all := c.Running()
		for _, i := range rng.Perm(len(all)) {
			if all[i] == c.stableClient() {
				for _, sig := range stayingSignals {
					if err := f.stable.restartClient(ctx, sig, f.queries); err != nil {
						return fmt.Errorf("restart of the stable client after %s: %w", sig, err)
					}
					r.Returns++
					_ = wait.Sleep(ctx, o.pause)
				}
				continue
			}
			if err := c.restart(ctx, all[i], syscall.SIGINT); err != nil {
				return fmt.Errorf("restart of %s: %w", all[i].Name, err)
			}
			r.Restarts++
			_ = wait.Sleep(ctx, o.pause)
		}
	}
	for range o.deaths {
		if err := c.killClient(ctx, r); err != nil {
			return fmt.Errorf("death of a client: %w", err)
		}
		_ = wait.Sleep(ctx, o.pause)
	}
	for range o.outages {
		if err := c.killServers(ctx, o.pause); err != nil {
			return fmt.Errorf("outage of all servers: %w", err)
		}
		r.Outages++
		_ = wait.Sleep(ctx, o.pause)
	}
	for round := range o.operations {
		op := operator{c: c, monitors: f, muster: o.muster, tls: filepath.Join(o.dir, "tls"), round: round}
		if err := op.operate(ctx, r); err != nil {
			return err
		}
	}
	return ctx.Err()
}
