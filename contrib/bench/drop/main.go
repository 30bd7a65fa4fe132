//go:build linux

// Command drop measures how fast a dead instance leaves the DNS answers of a whole cluster.
//
// It runs three servers, two clients and twenty instances of one service as processes in 127.0.0.0/8. The checks are
// spread over the agents. It kills one instance at a time, and queries every agent every two milliseconds until none
// returns it. contrib/bench/drop.sh builds and runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"muster/contrib/cluster/fleet"
)

type options struct {
	muster, dir, net string
	consul           string // path of a program to compare with
	drops            int
	kinds            []string
	every            time.Duration
	load             int // queries per second
	flips            int // checks
	flipFor          time.Duration
	costFor          time.Duration
	seed             uint64
	strict           bool
}

// servers and clients are how many agents of each role the cluster has.
const servers, clients = 3, 2

func main() {
	var o options
	kinds, at := "", ""
	flag.StringVar(&o.muster, "muster", "", "the binary to measure")
	flag.StringVar(&o.consul, "consul", "", "a Consul program, to measure the kind plain with it too")
	flag.StringVar(&o.dir, "dir", "", "directory for data and logs, which must be empty")
	flag.StringVar(&o.net, "net", "", "first three octets of all addresses, such as 127.0.7 (default: random)")
	flag.IntVar(&o.drops, "drops", 200, "how many endpoints of each kind are killed, without and with load")
	flag.StringVar(&kinds, "kinds", "plain,interval,hold,pid", "kinds of checks to measure")
	flag.DurationVar(&o.every, "every", 2*time.Millisecond, "time between two queries to one agent")
	flag.IntVar(&o.load, "load", 10000, "additional queries per second, spread over the agents; 0: not measured under load")
	flag.IntVar(&o.flips, "flips", 500, "checks that change their status each second; 0: not measured beside flips")
	flag.DurationVar(&o.flipFor, "flip-for", time.Minute, "how long the checks flip")
	flag.DurationVar(&o.costFor, "cost-for", time.Minute, "for how long the CPU time of 100 watched checks is measured; 0: not measured")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "seed of the random choices")
	flag.BoolVar(&o.strict, "strict", false, "fail if a target is missed")
	flag.StringVar(&at, "endpoint", "", "only act as an endpoint on this address")
	flag.Parse()
	if at != "" {
		fail(listen(at))
	}
	o.kinds = strings.Split(kinds, ",")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r := &report{Seed: o.seed, Drops: o.drops}
	err := run(ctx, o, r)
	if err == nil {
		err = r.validate(o.strict)
	}
	r.setVerdict(err)
	r.print(os.Stdout)
	if err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, "drop:", err)
	os.Exit(1)
}

// run measures everything. After an error, the report has the results so far.
func run(ctx context.Context, o options, r *report) (err error) {
	if o.muster == "" || o.dir == "" {
		return errors.New("-muster and -dir are needed")
	}
	for _, k := range o.kinds {
		if checks[k] == nil {
			return fmt.Errorf("-kinds: %q is not one of plain, interval, hold, pid", k)
		}
	}
	err = withCluster(ctx, o.muster, o, func(b *bench) error { return b.measure(ctx, o, r) })
	if err == nil && o.consul != "" {
		r.Consul, err = measureConsul(ctx, o)
	}
	return err
}

// withCluster runs a cluster of a program for the time of a measurement.
func withCluster(ctx context.Context, program string, o options, measure func(*bench) error) (err error) {
	rng := rand.New(rand.NewPCG(o.seed, 0))
	if o.net == "" {
		o.net = fmt.Sprintf("127.%d.%d", 1+rng.IntN(254), rng.IntN(256)) // concurrent runs must not collide
	}
	c := fleet.New(fleet.Options{Muster: program, Dir: o.dir, Net: o.net, Servers: servers, Clients: clients})
	defer func() {
		if err = errors.Join(err, c.KillAll()); ctx.Err() != nil {
			err = errors.New("interrupted")
		} else if err != nil {
			err = fmt.Errorf("%w (logs are in %s)", err, o.dir)
		}
	}()
	for _, a := range c.Agents {
		a.Settings["disable_update_check"] = true // Consul would ask its maker
		a.Settings["retry_interval"] = "2s"       // Consul's default delays the start
	}
	if err := c.Start(ctx); err != nil {
		return err
	}
	return measure(&bench{Cluster: c, rng: rng, net: o.net, dir: o.dir, every: o.every})
}

// measure runs all phases.
func (b *bench) measure(ctx context.Context, o options, r *report) error {
	for _, kind := range o.kinds {
		if err := b.kind(ctx, kind, o, r); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	if o.flips > 0 {
		if err := b.besideFlips(ctx, o, r); err != nil {
			return fmt.Errorf("flips: %w", err)
		}
	}
	if o.costFor > 0 {
		var err error
		if r.Cost, err = b.cost(ctx, o.costFor); err != nil {
			return fmt.Errorf("cost: %w", err)
		}
	}
	return nil
}

// kind measures one kind of check, without and with load.
func (b *bench) kind(ctx context.Context, kind string, o options, r *report) (err error) {
	s, err := b.open(ctx, kind)
	defer func() { err = errors.Join(err, s.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return err
	}
	if err := s.drops(ctx, r.row("calm", kind), func(n int) bool { return n < o.drops }); err != nil {
		return err
	}
	if o.load == 0 {
		return nil
	}
	l, err := startLoad(b.Agents, s.name()+".service.consul", o.load)
	if err != nil {
		return err
	}
	row := r.row("load", kind)
	err = s.drops(ctx, row, func(n int) bool { return n < o.drops })
	row.Asked, row.Answered = l.stop()
	return err
}

// besideFlips measures a service while the checks of others flip.
func (b *bench) besideFlips(ctx context.Context, o options, r *report) (err error) {
	s, err := b.open(ctx, "hold")
	defer func() { err = errors.Join(err, s.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return err
	}
	f, err := b.startFlips(ctx, o.flips)
	if err != nil {
		return err
	}
	defer f.cancel()
	end := time.Now().Add(o.flipFor)
	if err := s.drops(ctx, r.row("flips", "hold"), func(int) bool { return time.Now().Before(end) }); err != nil {
		return err
	}
	r.FlipRate, r.EntryRate, err = f.stop(ctx)
	return err
}

// drops kills endpoints one by one while more returns true.
func (s *service) drops(ctx context.Context, row *row, more func(done int) bool) error {
	before, err := s.readMetrics(ctx)
	if err != nil {
		return err
	}
	for n := 0; more(n) && ctx.Err() == nil; n++ {
		d, err := s.drop(ctx, n%instances)
		if err != nil {
			return fmt.Errorf("after %d drops: %w", n, err)
		}
		row.add(d)
	}
	after, err := s.readMetrics(ctx)
	row.setMetrics(before, after)
	return err
}
