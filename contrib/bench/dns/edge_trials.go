//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"muster/contrib/bench/names"
	"muster/contrib/cluster/fleet"
)

// floodMisses asks for other names while an expensive one overflows the slow path. The flood asks for 600 host names,
// which stay uncached, at a rate that no core can answer.
func (e *estate) floodMisses(ctx context.Context) ([]figure, error) {
	const period = 6 * time.Second
	flood, err := write(e.m.dir, "flood", slices.Repeat([]string{"hosts600.service.consul A"}, 1000))
	if err != nil {
		return nil, err
	}

	var flooded load
	ended := make(chan error, 1)
	go func() {
		var err error
		flooded, err = dnsperf(ctx, e.asked.DNS(), flood, period, []string{"-q", "20000", "-Q", "20000"})
		ended <- err
	}()
	time.Sleep(time.Second)

	victims := []struct {
		about string
		lines []string
	}{
		{"new outside names", inventNames("www."+outsideDomain+" A", 1000)},
		{"names of the hosts file", []string{listedHost + " A"}},
		{"our host names that are not cached yet", []string{"hosts100.service.consul A"}},
	}
	found := make([]figure, len(victims))
	results := make(chan error, len(victims))
	for i, v := range victims {
		go func() {
			file, err := write(e.m.dir, fmt.Sprint("victim", i), v.lines)
			if err != nil {
				results <- err
				return
			}

			got, err := dnsperf(ctx, e.asked.DNS(), file, period-2*time.Second, []string{"-c", "1", "-Q", "50"})
			found[i] = figure{About: "% failed of " + v.about, Value: got.failedPercent()}
			results <- err
		}()
	}

	errs := []error{<-ended}
	for range victims {
		errs = append(errs, <-results)
	}
	return append(found, figure{About: "% failed of the flood", Value: flooded.failedPercent()}), errors.Join(errs...)
}

// failedPercent returns the share of the queries that were lost or got an error.
func (l load) failedPercent() float64 {
	return 100 * float64(l.sent-l.rcodes["NOERROR"]) / float64(max(l.sent, 1))
}

// missAfterChange fails and restores one of 100 instances, and asks for the service after each change. The agent's own
// metric has the time that it takes to build the answer. A plain query stands for the rest.
func (e *estate) missAfterChange(ctx context.Context) ([]figure, error) {
	t := e.target()
	conn, err := dns.Dial("udp", t.addr) // one socket, so one worker
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	spent := func() (seconds, misses float64, err error) {
		seconds, err1 := t.sumOf(ctx, "muster_dns_query_duration_seconds_sum")
		misses, err2 := t.sumOf(ctx, "muster_dns_query_duration_seconds_count")
		return seconds, misses, errors.Join(err1, err2)
	}
	secondsBefore, missesBefore, err := spent()
	if err != nil {
		return nil, err
	}

	query := new(dns.Msg).SetQuestion("big.service.consul.", dns.TypeA)
	for n := range 400 {
		if err := e.register(ctx, e.server, big, 1, []string{"critical", "passing"}[n%2]); err != nil {
			return nil, err
		}
		time.Sleep(10 * time.Millisecond) // for the change to reach the client
		if _, _, err := new(dns.Client).ExchangeWithConn(query, conn); err != nil {
			return nil, err
		}
	}

	seconds, misses, err := spent()
	if err != nil {
		return nil, err
	}
	plain, err := e.m.plainCost(ctx)
	each := 1e6 * (seconds - secondsBefore) / (misses - missesBefore)
	return []figure{{About: "plain queries for the first one after a change of 100 instances", Value: 1 + each/plain}}, err
}

// flapWithoutServers asks for 10,000 services while the server is dead, and an instance of another service fails and
// recovers every second.
func (e *estate) flapWithoutServers(ctx context.Context) ([]figure, error) {
	file, err := e.registerMany(ctx, 10_000)
	if err != nil {
		return nil, err
	}

	e.asked.Settings["services"] = []object{{"name": "flapping", "check": object{"id": "up", "ttl": "1h", "status": "passing"}}}
	if err := e.asked.Configure(); err != nil {
		return nil, err
	}
	if err := e.asked.Process().Signal(syscall.SIGHUP); err != nil {
		return nil, err
	}
	t := e.target()
	if err := t.await(ctx, "flapping.service.consul A", hasRecords(1)); err != nil {
		return nil, err
	}
	if err := e.loseServer(ctx); err != nil {
		return nil, err
	}

	flap := func() error {
		for records, verb := range []string{"fail", "pass"} {
			if err := e.call(ctx, e.asked, "PUT /v1/agent/check/"+verb+"/up", nil, nil); err != nil {
				return err
			}
			if err := t.await(ctx, "flapping.service.consul A", hasRecords(records)); err != nil {
				return err
			}
			time.Sleep(500 * time.Millisecond)
		}
		return nil
	}
	stop := repeat(flap)

	// The second round counts, because the first fills the caches.
	var many cell
	for range 2 {
		if many, err = t.measure(ctx, rows[0], file, 4*time.Second); err != nil {
			return nil, errors.Join(err, stop())
		}
	}
	if err := stop(); err != nil {
		return nil, err
	}

	plain, err := e.m.plainCost(ctx)
	return []figure{{About: "plain queries for one of 10,000 other services", Value: many.CPU / plain}}, err
}

// repeat calls step until it fails or stop is called. stop returns its error.
func repeat(step func() error) (stop func() error) {
	stopped := make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		for {
			select {
			case <-stopped:
				return
			default:
			}
			if err := step(); err != nil {
				ended <- err
				return
			}
		}
	}()

	return func() error {
		close(stopped)
		return <-ended
	}
}

// registerMany registers services of three instances, and returns a file with a query for each.
func (e *estate) registerMany(ctx context.Context, services int) (file string, err error) {
	var instances []object
	var lines []string
	for s := range services {
		name := fmt.Sprint("many-", s)
		lines = append(lines, name+".service.consul A")
		for i := range 3 {
			address := fmt.Sprintf("10.%d.%d.%d", 100+i, s/256, s%256)
			instances = append(instances, object{"ID": fmt.Sprint(name, "-", i), "Service": name, "Address": address})
		}
	}

	if err := e.registerAll(ctx, "cloud", instances); err != nil {
		return "", err
	}
	if err := e.target().await(ctx, lines[services-1], hasRecords(3)); err != nil {
		return "", err
	}
	return write(e.m.dir, "many", lines)
}

// loneQueries compares the agent with Knot DNS at rates where each query wakes the server.
func (e *estate) loneQueries(ctx context.Context) ([]figure, error) {
	dir, err := os.MkdirTemp(e.m.dir, "knot-")
	if err != nil {
		return nil, err
	}
	knot, err := launchKnot(e.m.options, dir, &server{name: "knot", domain: names.Domain}, estateZone())
	if err != nil {
		return nil, err
	}
	defer knot.stop()

	file, err := write(e.m.dir, "queries", rows[0].lines())
	if err != nil {
		return nil, err
	}
	cost := func(t target, flags []string) (float64, error) {
		before, err1 := t.cpu()
		got, err2 := dnsperf(ctx, t.addr, file, time.Second, flags)
		after, err3 := t.cpu()
		return float64(after-before) / float64(got.completed), errors.Join(err1, err2, err3)
	}

	var found []figure
	for _, rate := range []struct {
		about string
		flags []string
	}{
		{"one at a time", []string{"-c", "1", "-q", "1"}},
		{"1,000 a second", []string{"-Q", "1000"}},
	} {
		ratios := make([]float64, 5)
		for i := range ratios {
			ours, err1 := cost(e.target(), rate.flags)
			theirs, err2 := cost(target{addr: knot.addr(), pids: []int{knot.PID()}}, rate.flags)
			if err := errors.Join(err1, err2); err != nil {
				return nil, err
			}
			ratios[i] = ours / theirs
		}

		slices.Sort(ratios)
		found = append(found, figure{About: "multiple of Knot's CPU time, " + rate.about, Value: ratios[len(ratios)/2]})
	}
	return found, nil
}

// inventForMemory floods a client that has 10,000 services cached with names that a template answers. It takes five
// minutes: a client changes its garbage collection after the first, and an idle one collects every two.
func (e *estate) inventForMemory(ctx context.Context) ([]figure, error) {
	started := time.Now()
	t := e.target()
	many, err := e.registerMany(ctx, 10_000)
	if err != nil {
		return nil, err
	}
	invented, err := write(e.m.dir, "invented", inventNames("to-web.query.consul A", 1_000_000))
	if err != nil {
		return nil, err
	}

	var errs []error
	ask := func(file string, period time.Duration) load {
		got, err := dnsperf(ctx, t.addr, file, period, nil)
		errs = append(errs, err)
		return got
	}
	resident := func() float64 {
		bytes, err := fleet.Memory(e.asked.PID())
		errs = append(errs, err)
		return float64(bytes) / (1 << 20)
	}
	misses := func() float64 {
		n, err := t.sumOf(ctx, `muster_dns_queries_total\{.*path="miss".*\}`)
		errs = append(errs, err)
		return n
	}

	ask(many, 3*time.Second)
	time.Sleep(time.Until(started.Add(65 * time.Second)))
	before := resident()

	ask(invented, 15*time.Second)
	flooded := resident()

	missesBefore := misses()
	afterwards := ask(many, time.Second)
	rebuilt := 100 * (misses() - missesBefore) / float64(max(afterwards.completed, 1))

	time.Sleep(4 * time.Minute)
	return []figure{
		{About: "MiB before", Value: before},
		{About: "MiB more after 15 s of invented names", Value: flooded - before},
		{About: "MiB more four minutes later", Value: resident() - before},
		{About: "% misses among the catalog's names after the flood", Value: rebuilt},
	}, errors.Join(errs...)
}
