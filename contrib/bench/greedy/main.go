//go:build linux

// Command greedy runs a program that has gone wrong against a small cluster, and reports what the cluster's other users
// see. It uses only HTTP and DNS, so its arguments may name muster or Consul.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/contrib/cluster/fleet"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var o options
	flag.StringVar(&o.dir, "dir", os.TempDir(), "where data and logs go")
	flag.StringVar(&o.net, "net", "127.8.9", "the first three octets of all addresses")
	flag.DurationVar(&o.length, "for", 20*time.Second, "how long each row lasts")
	flag.Float64Var(&o.cores, "cores", 0.25, "the CPU of each server; 0: no limit")
	only := flag.String("rows", "", "the rows to run, separated by commas; default: all")
	flag.Parse()
	fmt.Println("| one program | agent | failure | recovery | slowest answer | elections | sessions lost | servers' peak | servers dead | the program got |\n|---|---|---|---|---|---|---|---|---|---|")
	for _, r := range rows {
		for _, program := range flag.Args() {
			if *only != "" && !slices.Contains(strings.Split(*only, ","), r.name) {
				continue
			}
			result, err := o.run(ctx, program, r)
			if err != nil {
				fmt.Fprintf(os.Stderr, "greedy: %s with %s: %v\n", r.name, program, err)
				os.Exit(1)
			}
			fmt.Printf("| %s | %s | %s |\n", r.title, filepath.Base(program), result)
		}
	}
}

type options struct {
	dir, net string
	length   time.Duration
	cores    float64
}

// run measures one row in a cluster of its own.
func (o options) run(ctx context.Context, program string, r row) (_ string, err error) {
	dir, err := os.MkdirTemp(o.dir, r.name)
	if err != nil {
		return "", err
	}
	e := &estate{
		Cluster: fleet.New(fleet.Options{Muster: program, Dir: dir, Net: o.net, Servers: 3, Clients: 6}), memory: r.memory, cores: o.cores, replies: map[string]int{},
	}
	defer func() { err = errors.Join(err, e.KillAll(), e.unconfine(), os.RemoveAll(dir)) }()
	if err := os.Setenv("GOMEMLIMIT", strconv.Itoa(r.memory/10*9)); err != nil { // as an agent derives it from a container's limit
		return "", err
	}
	if err := e.start(ctx); err != nil {
		return "", err
	}
	if r.prepare != nil {
		if err := r.prepare(ctx, e); err != nil {
			return "", err
		}
	}
	if err := e.confine(); err != nil {
		return "", fmt.Errorf("limit the servers' CPU, or pass -cores 0: %w", err)
	}
	during, cancel := context.WithTimeout(ctx, max(o.length, r.atLeast))
	defer cancel()
	var load sync.WaitGroup
	load.Go(func() { r.load(during, e) })
	seen := e.watch(ctx, during)
	load.Wait()
	return seen.String() + " | " + e.got(), ctx.Err()
}
