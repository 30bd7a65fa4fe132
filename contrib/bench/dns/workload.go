//go:build linux

package main

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"muster/contrib/bench/names"
)

// The catalogs that are served.
var (
	small = names.Set{Services: 1000, Each: 3, Nodes: 100}
	large = names.Set{Services: 10000, Each: 10, Nodes: 1000}
)

// workload is a query pattern. It runs against the servers of zones, unless only is set.
type workload struct {
	name  string
	about string
	set   names.Set
	// queries returns dnsperf's input lines, which it repeats.
	queries func(names.Set) []string
	// records is the number of answer records in a correct response.
	records int
	mode    string   // of dnsperf: "tcp", "dot" or "doh"; empty: UDP
	flags   []string // more flags of dnsperf
	cookie  bool     // each query has a valid cookie
	fresh   bool     // each trial gets new queries, so that no cache knows them
	// baseline names the workload whose echo the results are compared with; empty means this one.
	baseline string
	profiled bool     // report muster's CPU profile
	only     []string // servers; nil: zoneServers
	// variants are the ways in which each server is measured; the zero variant is full load.
	variants []variant
}

// variant modifies or replaces full load.
type variant struct {
	label string
	only  []string // servers; nil: those of the workload
	flags []string // more flags of dnsperf
	churn bool     // the catalog changes meanwhile
	idle  bool     // no queries
	half  bool     // dnsperf sends half of the server's last throughput, and latency is sampled
}

var (
	// zoneServers serve the catalog's names, and forwarders ask the upstream for outside names.
	zoneServers, forwarders = []string{"echo", "muster", "knot", "nsd"}, []string{"echo", "muster", "unbound"}
	besideKnot              = []string{"echo", "muster", "knot"}
)

// workloads is the table of everything this program measures.
func workloads() []*workload {
	full := []variant{{}}
	return []*workload{
		{name: "a1k", about: "1,000 names, 3 A each", set: small, queries: roundRobin("A"), records: 3,
			variants: []variant{{}, {label: "half load", half: true}}},
		{name: "a100k", about: "10,000 names at random, 10 A each (100,000 instances)", set: large, queries: atRandom("A"), records: 10,
			variants: []variant{{}, {label: "half load", half: true}}},
		{name: "srv", about: "1,000 names, 3 SRV each with their A (NSD leaves those out: it adds NS to every answer or no addresses to any)", set: small, queries: roundRobin("SRV"), records: 3, variants: full},
		{name: "cookie", about: "a1k with a valid cookie, as from dig and BIND", set: small, queries: roundRobin("A"), records: 3, cookie: true, only: besideKnot, variants: full},
		{name: "subnet", about: "a1k with a client subnet, as from dnsdist", set: small, queries: roundRobin("A"), records: 3, flags: []string{"-E", "8:000118000a0102"}, only: besideKnot, variants: full},
		{name: "quiet", about: "a1k at low rates, where each query wakes the server", set: small, queries: roundRobin("A"), records: 3, only: besideKnot,
			variants: []variant{{label: "1,000/s", flags: []string{"-Q", "1000"}}, {label: "one at a time", flags: []string{"-c", "1", "-q", "1"}}}},
		{name: "forwarded", about: "1,000 outside names, cached", set: small, queries: outsideNames(1000), records: 1, only: forwarders, variants: full},
		{name: "uncached", about: "outside names, each new", set: small, queries: outsideNames(500_000), records: 1, fresh: true, flags: []string{"-q", "50"}, profiled: true, only: forwarders, variants: full},
		{name: "nxdomain", about: "random unknown names", set: small, queries: unknownNames, variants: full},
		{name: "tcp", about: "1,000 names, 3 A each, over TCP", set: small, queries: roundRobin("A"), records: 3, mode: "tcp", variants: full},
		{name: "dot", about: "1,000 names, 3 A each, over TLS", set: small, queries: roundRobin("A"), records: 3, mode: "dot", profiled: true, only: []string{"echo", "muster", "nsd"}, variants: full},
		{name: "doh", about: "1,000 names, 3 A each, over HTTPS (HTTP/2), beside the echo over TLS", set: small, queries: roundRobin("A"), records: 3, mode: "doh", baseline: "dot", profiled: true, only: []string{"muster"}, variants: full},
		{name: "churn", about: "a1k while the health of instances changes", set: small, queries: roundRobin("A"), records: 3, only: besideKnot,
			variants: []variant{
				{},
				{label: "churn", only: []string{"muster"}, churn: true},
				{label: "churn alone", only: []string{"muster"}, churn: true, idle: true},
			}},
	}
}

func workloadNames() []string {
	var all []string
	for _, w := range workloads() {
		all = append(all, w.name)
	}
	return all
}

// findWorkloads returns the workloads of a comma-separated list.
func findWorkloads(list string) ([]*workload, error) {
	return choose(workloads(), list, func(w *workload) string { return w.name })
}

// setsOf returns the catalogs that workloads need, each once.
func setsOf(ws []*workload) []names.Set {
	var sets []names.Set
	for _, w := range ws {
		if !slices.Contains(sets, w.set) {
			sets = append(sets, w.set)
		}
	}
	return sets
}

// has reports whether a server takes part in a variant of the workload.
func (w *workload) has(v variant, server string) bool {
	servers := w.only
	if servers == nil {
		servers = zoneServers
	}
	return slices.Contains(servers, server) && (v.only == nil || slices.Contains(v.only, server))
}

func roundRobin(qtype string) func(names.Set) []string {
	return func(set names.Set) []string {
		lines := make([]string, set.Services)
		for i := range lines {
			lines[i] = set.QName(i) + " " + qtype
		}
		return lines
	}
}

// atRandom returns twenty queries per name. The seed is fixed, so that all servers get the same queries.
func atRandom(qtype string) func(names.Set) []string {
	return func(set names.Set) []string {
		rng := rand.New(rand.NewPCG(1, 2))
		lines := make([]string, 20*set.Services)
		for i := range lines {
			lines[i] = set.QName(rng.IntN(set.Services)) + " " + qtype
		}
		return lines
	}
}

// unknownNames returns so many names that none repeats within a few seconds.
func unknownNames(names.Set) []string {
	rng := rand.New(rand.NewPCG(3, 4))
	lines := make([]string, 1_000_000)
	for i := range lines {
		lines[i] = fmt.Sprintf("no-%016x.service.%s A", rng.Uint64(), names.Domain)
	}
	return lines
}

// outsideDomain is the zone of the upstream, in which every name has an address.
const outsideDomain = "example.org"

// outsideNames returns n names for the upstream. Each call gives other names.
func outsideNames(n int) func(names.Set) []string {
	return func(names.Set) []string {
		lines := make([]string, n)
		for i := range lines {
			lines[i] = fmt.Sprintf("w%012x.%s A", rand.Uint64()>>16, outsideDomain)
		}
		return lines
	}
}

// renew replaces the file of a workload whose queries must not repeat.
func (w *workload) renew(file string) error {
	if !w.fresh {
		return nil
	}
	_, err := write(filepath.Dir(file), filepath.Base(file), w.queries(w.set))
	return err
}

// write creates a file in dir and returns its path.
func write(dir, name string, lines []string) (string, error) {
	path := filepath.Join(dir, name)
	f, err := os.Create(path)
	if err != nil {
		return "", err
	}
	defer f.Close() // for the error paths; the checked Close is below
	out := bufio.NewWriter(f)
	for _, line := range lines {
		fmt.Fprintln(out, line)
	}
	if err := out.Flush(); err != nil {
		return "", err
	}
	return path, f.Close()
}
