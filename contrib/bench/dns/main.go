//go:build linux

// Command dns compares muster's DNS with a bare echo, Knot DNS, NSD and Unbound: server CPU per query, queries per
// second, and latency under half load. Run it through dns.sh, which builds what it needs.
//
// This program and dnsperf run on the core that it was started on. Each server runs with one worker on the core named
// by -core. All servers serve the same names and stay up for all rounds. Only one is under load at a time.
//
// With -client it measures a matrix instead: each kind of name at a client agent, in each state of its cluster.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

type options struct {
	workloads []*workload
	period    time.Duration // of one measurement
	rounds    int
	core      string    // CPU of the servers
	dir       string    // for all output files
	json      io.Writer // one line per measurement; nil: none
	muster    string    // paths of the binaries
	echo      string
	load      string
	rate      int     // changes per second under churn
	upstream  *server // where muster and Unbound forward to; set by startAll

	client bool // measure the matrix instead of the workloads
	matrixOptions
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	o, closeJSON, err := parse(args)
	if err != nil {
		return err
	}
	defer closeJSON()
	if err := createCertificates(ctx, o); err != nil {
		return err
	}
	machine := describeMachine(o)
	if o.consul != "" {
		machine += "; " + version(o.consul, "version")
	}
	fmt.Println(machine)
	if err := o.record(map[string]any{"machine": machine}); err != nil {
		return err
	}
	if o.client {
		return runMatrix(ctx, o)
	}
	var all []measurement
	for _, set := range setsOf(o.workloads) {
		found, err := measureSet(ctx, o, set)
		if err != nil {
			return err
		}
		all = append(all, found...)
	}
	return printTable(os.Stdout, o.workloads, all)
}

// cert and key return the paths of the certificate that all servers use.
func (o options) cert() string { return filepath.Join(o.dir, "dc1-client-consul-0.pem") }
func (o options) key() string  { return filepath.Join(o.dir, "dc1-client-consul-0-key.pem") }

func createCertificates(ctx context.Context, o options) error {
	for _, args := range [][]string{{"tls", "ca", "create"}, {"tls", "cert", "create", "-client"}} {
		cmd := exec.CommandContext(ctx, o.muster, args...)
		cmd.Dir = o.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", cmd, err, out)
		}
	}
	return nil
}

func parse(args []string) (o options, closeJSON func() error, err error) {
	flags := flag.NewFlagSet("dns.sh", flag.ContinueOnError)
	chosen := flags.String("workloads", strings.Join(workloadNames(), ","), "what to measure, in this order")
	flags.DurationVar(&o.period, "period", 0, "length of one measurement (default 10s, with -client 150ms)")
	quick := flags.Bool("quick", false, "the same as -period 3s")
	flags.IntVar(&o.rounds, "rounds", 0, "measurements of each figure; the median counts (default 3, with -client 1)")
	flags.IntVar(&o.rate, "rate", 100, "health changes a second under churn")
	flags.StringVar(&o.core, "core", "0", "CPU of the servers")
	flags.StringVar(&o.dir, "dir", "", "directory for everything that is written")
	flags.StringVar(&o.muster, "muster", "", "the muster program")
	flags.StringVar(&o.echo, "echo", "", "the echo program")
	flags.StringVar(&o.load, "load", "", "the load program")
	flags.BoolVar(&o.client, "client", false, "measure each kind of name at a client agent, in each state")
	rowList := flags.String("rows", "", "with -client: the kinds of names (default all)")
	stateList := flags.String("states", "", "with -client: the states and peers (default all)")
	trialList := flags.String("edges", "", "with -client: the trials after the matrix (default all, or none)")
	flags.StringVar(&o.release, "release", "", "with -client: the program of the last release")
	flags.StringVar(&o.consul, "consul", "", "with -client: the Consul program")
	flags.StringVar(&o.net, "net", "127.0.53", "with -client: first three octets of the agents' addresses")
	path := flags.String("json", "", "file for one JSON line per measurement")
	if err := flags.Parse(args); err != nil {
		return o, nil, err
	}
	if *quick {
		o.period = 3 * time.Second
	}
	period, shortest, rounds := 10*time.Second, time.Second, 3
	if o.client {
		period, shortest, rounds = 150*time.Millisecond, 10*time.Millisecond, 1
	}
	o.period, o.rounds = cmp.Or(o.period, period), cmp.Or(o.rounds, rounds)
	if o.dir == "" || o.muster == "" || o.echo == "" || o.load == "" {
		return o, nil, errors.New("-dir, -muster, -echo and -load are needed; dns.sh sets them")
	}
	if o.rounds < 1 || o.rate < 1 || o.period < shortest {
		return o, nil, fmt.Errorf("-rounds and -rate must be at least 1, -period at least %s", shortest)
	}
	if o.workloads, err = findWorkloads(*chosen); err != nil {
		return o, nil, err
	}
	if o.rows, err = choose(rows, *rowList, func(r row) string { return r.name }); err != nil {
		return o, nil, err
	}
	if o.states, err = choose(states, *stateList, func(s state) string { return s.name }); err != nil {
		return o, nil, err
	}
	if o.trials, err = choose(edges, *trialList, func(e edge) string { return e.name }); err != nil {
		return o, nil, err
	}
	if *path == "" {
		return o, func() error { return nil }, nil
	}
	f, err := os.Create(*path)
	if err != nil {
		return o, nil, err
	}
	o.json = f
	return o, f.Close, nil
}

// record writes one JSON line.
func (o *options) record(v any) error {
	if o.json == nil {
		return nil
	}
	return json.NewEncoder(o.json).Encode(v)
}
