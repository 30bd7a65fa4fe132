//go:build linux

// Command drop measures how fast a failing instance leaves DNS, what callers lose, and what checks cost.
//
// It runs clusters of three servers and two clients as processes in 127.0.0.0/8. contrib/bench/drop.sh builds and runs it,
// and describes its parts.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	muster, dir, net string
	consul, release  string // paths of programs to compare with
	parts            []string
	trials           int
	incidents        []string // empty for all
	copies           int      // 0 leaves each incident its own number
	resolver         string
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
	var parts, kinds, picked, at string
	flag.StringVar(&o.muster, "muster", "", "the binary to measure")
	flag.StringVar(&o.consul, "consul", "", "a Consul program, to compare with")
	flag.StringVar(&o.release, "release", "", "the program of the last release, to compare with")
	flag.StringVar(&parts, "parts", "failures,cost", "what to measure: failures, cost, incidents, spread")
	flag.IntVar(&o.trials, "trials", 21, "how often each failure is measured for each program and interval")
	flag.StringVar(&picked, "incidents", "", "incidents to measure (default: all): "+incidentNames())
	flag.IntVar(&o.copies, "copies", 0, "copies of each incident, best no multiple of 2 or 5 (default: its own number)")
	flag.StringVar(&o.resolver, "resolver", "", "the address in /etc/resolv.conf, at which the part incidents runs dnsmasq")
	flag.StringVar(&o.dir, "dir", "", "directory for data and logs, which must be empty")
	flag.StringVar(&o.net, "net", "", "first two octets of all addresses, such as 127.7 (default: random)")
	flag.IntVar(&o.drops, "drops", 200, "how many endpoints of each kind are killed, without and with load")
	flag.StringVar(&kinds, "kinds", "plain,interval,hold,pid", "kinds of checks to measure")
	flag.DurationVar(&o.every, "every", 2*time.Millisecond, "time between two queries to one agent")
	flag.IntVar(&o.load, "load", 10000, "additional queries per second, spread over the agents; 0: not measured under load")
	flag.IntVar(&o.flips, "flips", 500, "checks that change their status each second; 0: not measured beside flips")
	flag.DurationVar(&o.flipFor, "flip-for", time.Minute, "how long the checks flip")
	flag.DurationVar(&o.costFor, "cost-for", 30*time.Second, "for how long the CPU time of checks at 10s is measured")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "seed of the random choices")
	flag.BoolVar(&o.strict, "strict", false, "fail if a target of the part spread is missed")
	flag.StringVar(&at, "endpoint", "", "only act as an endpoint on this address")
	flag.Parse()
	if at != "" {
		fail(listen(at))
	}
	o.parts = strings.Split(parts, ",")
	o.kinds = strings.Split(kinds, ",")
	if picked != "" {
		o.incidents = strings.Split(picked, ",")
	}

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
	for _, part := range o.parts {
		if !slices.Contains([]string{"failures", "cost", "incidents", "spread"}, part) {
			return fmt.Errorf("-parts: %q is not one of failures, cost, incidents, spread", part)
		}
	}
	if slices.Contains(o.parts, "incidents") && o.resolver == "" {
		return errors.New("the part incidents needs -resolver, which drop.sh sets")
	}
	if o.trials < 1 || o.costFor <= 0 {
		return errors.New("-trials and -cost-for must be above 0; -parts leaves a measurement out")
	}
	if o.net == "" {
		o.net = fmt.Sprintf("127.%d", 1+rand.IntN(254)) // concurrent runs must not collide
	}

	if slices.ContainsFunc(o.parts, func(part string) bool { return part != "spread" }) {
		if err := compare(ctx, o, r); err != nil {
			return err
		}
	}
	if slices.Contains(o.parts, "spread") {
		return spread(ctx, o, r)
	}
	return nil
}

// spread measures how fast the death of an instance reaches all agents of this tree.
func spread(ctx context.Context, o options, r *report) (err error) {
	net := o.net + ".0"
	c := newCluster(o.muster, o.dir, net)
	defer func() {
		if err = errors.Join(err, c.KillAll()); ctx.Err() != nil {
			err = errors.New("interrupted")
		} else if err != nil {
			err = fmt.Errorf("%w (logs are in %s)", err, o.dir)
		}
	}()
	if err := c.Start(ctx); err != nil {
		return err
	}

	b := &bench{Cluster: c, rng: rand.New(rand.NewPCG(o.seed, 0)), net: net, dir: o.dir, every: o.every}
	return b.measure(ctx, o, r)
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
