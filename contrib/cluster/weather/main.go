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
	flag.IntVar(&o.parallel, "parallel", 1, "clusters that run at the same time")
	flag.BoolVar(&o.wide, "wide", false, "add "+slack.String()+" to each deadline")
	flag.Parse()
	selected, err := regexp.Compile(o.run)
	if err != nil || o.parallel < 1 || !slices.Contains([]string{"servers", "clients", "half", "all"}, o.otherOn) {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	good := runAll(ctx, &o, slices.DeleteFunc(events(), func(e event) bool { return !selected.MatchString(e.name) }))
	if stop(); !good {
		os.Exit(1)
	}
}

// row is the printed result of an event.
type row struct {
	text string
	good bool
}

// runAll prints the table, and reports whether all figures are within their limits.
func runAll(ctx context.Context, o *options, list []event) bool {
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
				rows[i] <- run(ctx, o, list[i], filepath.Join(o.dir, strconv.Itoa(i+1)))
			}
		})
	}
	fmt.Println("| event | dead answered | healthy missing | locks lost |\n|---|---|---|---|")
	good := true
	for i := range list {
		r := <-rows[i]
		fmt.Printf("| %s | %s |\n", list[i].name, r.text)
		good = good && r.good
	}
	return good
}

func run(ctx context.Context, o *options, e event, dir string) row {
	c := &cluster{}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	defer c.close()
	if err := c.start(o, dir, e.slow); err != nil {
		return row{text: "cannot start: " + err.Error()}
	}
	f := e.run(c)
	lost := c.locksLost()
	if err := context.Cause(c.ctx); err != nil {
		return row{text: "failed: " + err.Error()}
	}
	r := row{good: true}
	cell := func(text string, within bool) string {
		if !within {
			r.good = false
			text += " OVER"
		}
		return text
	}
	dead, healthy, locks := "-", cell(seconds(f.missing), f.missing == 0), "-"
	if e.limit > 0 {
		dead = cell(seconds(f.dead), o.inTime(f.dead, e.limit))
	}
	if f.back > 0 {
		healthy += "; itself " + cell(seconds(f.back), o.inTime(f.back, backLimit))
	}
	if lost >= 0 {
		locks = cell(strconv.Itoa(lost), lost == 0)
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
