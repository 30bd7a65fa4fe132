//go:build linux

// Command peers measures one real server and one real client among thousands of simulated clients.
// contrib/bench/fleet.sh -peers builds and runs it.
//
// All peers are in this process. Each has its own address, feed, lease, gossip member and five checked services. They
// share one copy of the catalog, and gossip only with the real agents.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

type options struct {
	muster  string // path of the binary
	dir     string // for data and logs
	net     string // first two octets of all addresses
	sizes   []int  // numbers of peers
	period  time.Duration
	changes int    // of health, each second
	profile string // a directory for CPU profiles of the real agents, or ""
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func parse(args []string) (o options, err error) {
	f := flag.NewFlagSet("peers", flag.ExitOnError)
	f.StringVar(&o.muster, "muster", "muster", "the binary to measure")
	f.StringVar(&o.dir, "dir", "", "an empty or new directory for data and logs")
	f.StringVar(&o.net, "net", "127.26", "the first two octets of all addresses")
	f.DurationVar(&o.period, "period", 10*time.Second, "how long CPU time is counted, idle and under load")
	f.IntVar(&o.changes, "changes", 100, "changes of health each second, under load")
	f.StringVar(&o.profile, "profile", "", "a directory for CPU profiles of the real agents; profiling adds to their CPU time")
	f.Func("peers", "numbers of simulated clients, such as 500,1700; each takes three file descriptors", func(text string) error {
		for word := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(word)
			if err != nil || n < 1 || n > maxPeers {
				return fmt.Errorf("%q is not a number from 1 to %d", word, maxPeers)
			}
			o.sizes = append(o.sizes, n)
		}
		return nil
	})
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if o.dir == "" || len(o.sizes) == 0 || o.changes < 1 || f.NArg() > 0 {
		return o, errors.New("-dir and -peers are required, -changes must be positive, and arguments are not allowed")
	}
	return o, nil
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	debug.SetGCPercent(200) // a collection here delays all peers at once
	for i, size := range o.sizes {
		table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		b := &bench{options: o, size: size, table: table}
		b.row(fmt.Sprintf("\n%d simulated clients", size), "", "wanted")
		if err := errors.Join(b.run(ctx, filepath.Join(o.dir, strconv.Itoa(i))), table.Flush()); err != nil {
			return fmt.Errorf("%d peers: %w", size, err)
		}
	}
	return nil
}
