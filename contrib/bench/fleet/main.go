//go:build linux

// Command fleet runs clusters of three servers and two clients as processes of this machine, leaves them
// alone, and prints what each agent costs. contrib/bench/fleet.sh builds and runs it.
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
	"syscall"
	"time"

	"muster/contrib/cluster/fleet"
)

type options struct {
	muster    string // the program
	released  string // the program to compare it with; "": none
	dir       string // for data and logs
	net       string // the first two numbers of all addresses
	quiet     time.Duration
	settle    time.Duration
	writes    int            // keys a second while clients are measured again
	followers int            // of the servers, beside the clients
	members   int            // of the cluster, beside the agents
	settings  map[string]any // of the agents of muster
	json      string

	instances int // of a large catalog, which is measured instead; 0: none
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
	f.StringVar(&o.muster, "muster", "muster", "the program to measure")
	f.StringVar(&o.released, "released", "", "a program to measure next to it, at the same time")
	f.StringVar(&o.dir, "dir", "", "an empty or new directory for data and logs")
	f.StringVar(&o.net, "net", "127.24", "the first two numbers of the agents' addresses")
	f.DurationVar(&o.quiet, "quiet", time.Minute, "how long CPU time is counted")
	f.DurationVar(&o.settle, "settle", 30*time.Second, "how long the clusters are left alone before")
	f.IntVar(&o.writes, "writes", 100, "keys written per second while the clients are measured again; 0: leave that out")
	f.IntVar(&o.instances, "instances", 0, "measure instead how agents start, save and restore with so many instances")
	f.IntVar(&o.followers, "followers", 1000, "clients that do nothing but follow the servers, for the last part; 0: leave that out")
	f.IntVar(&o.members, "members", 0, "agents that do nothing but gossip and join before the clients are measured again; 1,000 take a minute on two cores")
	f.StringVar(&o.json, "json", "", "a file for the figures as JSON")
	f.Func("config", "configuration in JSON for the agents of the measured program, to try settings", func(text string) error {
		return json.Unmarshal([]byte(text), &o.settings)
	})
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if o.dir == "" || f.NArg() > 0 {
		return o, errors.New("-dir is needed, and nothing but flags")
	}
	return o, nil
}

func run(ctx context.Context, args []string, out io.Writer) (err error) {
	o, err := parse(args)
	if err != nil {
		return err
	}
	all := []*subject{{label: "this tree", program: o.muster, settings: o.settings}}
	if o.released != "" {
		all = append(all, &subject{label: "released", program: o.released})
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
	if o.instances > 0 {
		return large(ctx, o, all, out)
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
	if err := pause(ctx, o.settle); err != nil {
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

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
