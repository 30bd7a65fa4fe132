//go:build linux

// Weather measures how long DNS answers are wrong during faults. contrib/cluster/weather.sh runs and explains it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

type options struct {
	muster, other, otherOn string
	dir, run               string
	prefer                 string
	parallel               int
	wide                   bool
}

// programOf returns the program of the host with a number.
func (o *options) programOf(n int, server bool) string {
	if o.other != "" && (o.otherOn == "all" || o.otherOn == "servers" && server || o.otherOn == "clients" && !server || o.otherOn == "half" && n%2 == 0) {
		return o.other
	}
	return o.muster
}

// inTime reports whether something took no longer than its limit.
func (o *options) inTime(took, limit time.Duration) bool {
	if o.wide && limit != never {
		limit += slack
	}
	return took <= limit
}

func main() {
	var o options
	flag.StringVar(&o.muster, "muster", "muster", "the program")
	flag.StringVar(&o.other, "other", "", "the program of another release")
	flag.StringVar(&o.otherOn, "other-on", "half", "where that runs: servers, clients, half or all")
	flag.StringVar(&o.dir, "dir", ".", "the directory for data and logs")
	flag.StringVar(&o.run, "run", "", "a regular expression that selects events")
	flag.StringVar(&o.prefer, "prefer", "reachable", "the key of the agents in the incidents of zones: reachable, local or none")
	flag.IntVar(&o.parallel, "parallel", 1, "clusters that run at the same time")
	flag.BoolVar(&o.wide, "wide", false, "add "+slack.String()+" to each deadline")
	flag.Parse()
	selected, err := regexp.Compile(o.run)
	knownPlace := slices.Contains([]string{"servers", "clients", "half", "all"}, o.otherOn)
	knownKey := slices.Contains([]string{"reachable", "local", "none"}, o.prefer)
	if err != nil || o.parallel < 1 || !knownPlace || !knownKey {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)

	good := true
	for _, t := range tables() {
		t.trials = slices.DeleteFunc(t.trials, func(t trial) bool { return !selected.MatchString(t.name) })
		if len(t.trials) > 0 && !runAll(ctx, &o, t) {
			good = false
		}
	}
	if stop(); !good {
		os.Exit(1)
	}
}

// row is the printed result of an event.
type row struct {
	text string
	good bool
}

// cell returns the text of a figure, and marks one that is over its limit.
func (r *row) cell(text string, within bool) string {
	if !within {
		r.good = false
		text += " OVER"
	}
	return text
}

// trial measures one row, in a cluster of its own.
type trial struct {
	name    string
	measure func(ctx context.Context, o *options, dir string) row
}

// table is the trials that have the same figures.
type table struct {
	name, header string
	trials       []trial
}

func tables() []table {
	hosts := table{name: "event", header: "| event | dead answered | healthy missing | locks lost |\n|---|---|---|---|"}
	for _, e := range events() {
		hosts.trials = append(hosts.trials, trial{e.name, e.measure})
	}

	zones := table{name: "incident", header: "| incident | requests lost | healthy missing |\n|---|---|---|"}
	for _, i := range incidents() {
		zones.trials = append(zones.trials, trial{i.name, i.measure})
	}

	return []table{hosts, zones}
}

// runAll prints a table, and reports whether all figures are within their limits.
func runAll(ctx context.Context, o *options, t table) bool {
	list := t.trials
	rows, next := make([]chan row, len(list)), make(chan int, len(list))
	for i := range list {
		rows[i] = make(chan row, 1)
		next <- i
	}
	close(next)
	var work sync.WaitGroup
	defer work.Wait()
	for range o.parallel {
		work.Go(func() {
			for i := range next {
				rows[i] <- list[i].measure(ctx, o, filepath.Join(o.dir, t.name+strconv.Itoa(i+1)))
			}
		})
	}
	fmt.Println(t.header)
	defer fmt.Println()
	good := true
	for i := range list {
		r := <-rows[i]
		fmt.Printf("| %s | %s |\n", list[i].name, r.text)
		good = good && r.good
	}
	return good
}

func (e event) measure(ctx context.Context, o *options, dir string) row {
	c := &cluster{}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	defer c.close()
	if err := c.start(o, dir, layout{clients: clients, slow: e.slow}); err != nil {
		return row{text: "cannot start: " + err.Error()}
	}
	f := e.run(c)
	lost := c.locksLost()
	if err := context.Cause(c.ctx); err != nil {
		return row{text: "failed: " + err.Error()}
	}
	r := row{good: true}
	dead := "-"
	healthy := r.cell(seconds(f.missing), f.missing == 0)
	locks := "-"
	if e.limit > 0 {
		dead = r.cell(seconds(f.dead), o.inTime(f.dead, e.limit))
	}
	if f.back > 0 {
		healthy += "; itself " + r.cell(seconds(f.back), o.inTime(f.back, backLimit))
	}
	if lost >= 0 {
		locks = r.cell(strconv.Itoa(lost), lost == 0)
	}
	r.text = dead + " | " + healthy + " | " + locks
	return r
}

func seconds(d time.Duration) string {
	if d == 0 {
		return "0"
	}
	return fmt.Sprintf("%.1f s", max(d.Seconds(), 0.1))
}
