//go:build linux

// Command fleet runs clusters of three servers and two clients as local processes, and prints the resource usage of
// idle agents. contrib/bench/fleet.sh builds and runs it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

type options struct {
	muster    string // path of the binary
	released  string // binary to compare it with, if any
	dir       string // for data and logs
	net       string // first two octets of all addresses
	quiet     time.Duration
	settle    time.Duration
	writes    int            // keys per second during the second measurement of clients
	followers int            // simulated clients that only read the feed
	members   int            // simulated members that only gossip
	settings  map[string]any // configuration of the measured binary's agents
	json      string

	instances int // if not 0, measure a catalog of this size instead

	hosts    bool          // measure what a client costs its host instead
	changing time.Duration // how long that is measured in a large cluster

	agents   int      // if not 0, measure this many real clients instead
	parts    []string // of that measurement
	wave     int      // clients that start together
	enrolled bool     // also measure a cluster from `muster init`
	consul   string   // binary to compare it with, if any
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

func parse(args []string) (o options, err error) {
	f := flag.NewFlagSet("fleet", flag.ExitOnError)
	f.StringVar(&o.muster, "muster", "muster", "the binary to measure")
	f.StringVar(&o.released, "released", "", "a program to measure next to it, at the same time")
	f.StringVar(&o.dir, "dir", "", "an empty or new directory for data and logs")
	f.StringVar(&o.net, "net", "127.24", "the first two octets of the agents' addresses")
	f.DurationVar(&o.quiet, "quiet", time.Minute, "how long CPU time is counted")
	f.DurationVar(&o.settle, "settle", 30*time.Second, "idle time before the measurement")
	f.IntVar(&o.writes, "writes", 100, "keys written per second while the clients are measured again; 0 skips this part")
	f.IntVar(&o.instances, "instances", 0, "measure instead how agents start, save and restore with so many instances")
	f.IntVar(&o.agents, "agents", 0, "measure instead so many real clients with five checked services each")
	f.BoolVar(&o.hosts, "hosts", false, "measure instead what a client costs its host; -quiet 0 skips the clients with checks")
	f.DurationVar(&o.changing, "changing", 14*time.Minute, "with -hosts: how long a large catalog changes; 0 skips this part")
	f.StringVar(&o.consul, "consul", "", "with -agents or -hosts: a Consul binary to measure too")
	f.BoolVar(&o.enrolled, "enrolled", false, "with -agents: also measure each program in a cluster with TLS, ACLs and encrypted gossip")
	f.IntVar(&o.wave, "wave", 20, "with -agents: how many clients start together; all at once can overload two cores")
	selected := f.String("parts", "pause,changes,failures,services", "with -agents: what to measure after the start")
	f.IntVar(&o.followers, "followers", 1000, "clients that do nothing but follow the servers, for the last part; 0 skips this part")
	f.IntVar(&o.members, "members", 0, "agents that do nothing but gossip and join before the clients are measured again; 1,000 take a minute on two cores")
	f.StringVar(&o.json, "json", "", "a file for the figures as JSON")
	f.Func("config", "configuration in JSON for the agents of the measured program, to try settings", func(text string) error {
		return json.Unmarshal([]byte(text), &o.settings)
	})
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if o.dir == "" || f.NArg() > 0 {
		return o, errors.New("-dir is required, and arguments are not allowed")
	}
	if o.agents < 0 || o.agents > maxAgents {
		return o, fmt.Errorf("-agents must be from 1 to %d", maxAgents)
	}
	if o.enrolled && o.agents == 0 {
		return o, errors.New("-enrolled needs -agents")
	}
	if o.wave < 1 {
		return o, errors.New("-wave must be at least 1")
	}
	o.parts = strings.Split(*selected, ",")
	for _, name := range o.parts {
		if !slices.ContainsFunc(parts, func(p part) bool { return p.name == name }) {
			return o, fmt.Errorf("-parts: %q is unknown", name)
		}
	}
	return o, nil
}

func run(ctx context.Context, args []string, out io.Writer) (err error) {
	o, err := parse(args)
	if err != nil {
		return err
	}
	all := []*subject{{label: "this tree", program: o.muster, settings: o.settings}}
	if o.enrolled {
		all = append(all, &subject{label: "enrolled", program: o.muster, settings: o.settings, enrolled: true})
	}
	if o.released != "" {
		all = append(all, &subject{label: "released", program: o.released})
	}
	if o.released != "" && o.enrolled {
		all = append(all, &subject{label: "released, enrolled", program: o.released, enrolled: true})
	}
	if o.consul != "" && (o.agents > 0 || o.hosts) {
		all = append(all, &subject{label: "Consul", program: o.consul})
	}
	defer func() {
		for _, s := range all {
			if s.cluster != nil {
				err = errors.Join(err, s.cluster.KillAll())
			}
		}
	}()
	if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return err
	}
	if o.hosts {
		return measureHosts(ctx, o, all, out)
	}
	if o.agents > 0 {
		return measureAgents(ctx, o, all, out)
	}
	if o.instances > 0 {
		return measureLargeCatalog(ctx, o, all, out)
	}
	for i, s := range all {
		s.cluster = fleet.New(fleet.Options{
			Muster: s.program, Dir: filepath.Join(o.dir, fmt.Sprint(i)), Net: fmt.Sprintf("%s.%d", o.net, i+1), Servers: 3, Clients: 2,
		})
		for _, a := range s.cluster.Agents {
			maps.Copy(a.Settings, s.settings)
		}
		if err := s.cluster.Start(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.label, err)
		}
	}
	if err := wait.Sleep(ctx, o.settle); err != nil {
		return err
	}
	if err := measure(ctx, o, all); err != nil {
		return err
	}
	for _, s := range all {
		if o.followers == 0 {
			break
		}
		if err := watchFollowers(ctx, o, s); err != nil {
			return fmt.Errorf("%s: %w", s.label, err)
		}
	}
	return report(out, o, all)
}
