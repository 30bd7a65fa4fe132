//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/miekg/dns"

	"muster/contrib/bench/names"
	"muster/contrib/cluster/fleet"
)

// matrixOptions say what -client measures.
type matrixOptions struct {
	rows    []row
	states  []state
	trials  []edge
	release string // path of the last release's binary; empty leaves it out
	consul  string // path of the binary; empty leaves its states out
	net     string // first three octets of the agents' addresses
}

// choose returns the entries that a comma-separated list names. An empty list names all, and "none" names none.
func choose[T any](all []T, list string, name func(T) string) (chosen []T, err error) {
	if list == "" {
		return all, nil
	}
	if list == "none" {
		return nil, nil
	}
	var known []string
	for _, entry := range all {
		known = append(known, name(entry))
	}
	for word := range strings.SplitSeq(list, ",") {
		at := slices.Index(known, word)
		if at < 0 {
			return nil, fmt.Errorf("%q is not one of %s", word, strings.Join(known, ", "))
		}
		chosen = append(chosen, all[at])
	}
	return chosen, nil
}

// cell is the cost of one kind of name in one state.
type cell struct {
	State string  `json:"state"`
	Row   string  `json:"row"`
	CPU   float64 `json:"cpu_us"`
	Ratio float64 `json:"ratio"` // to a plain query at a calm client
	Slow  float64 `json:"slow"`  // share of path="slow"
}

func (c cell) String() string {
	switch {
	case c.CPU == 0:
		return "-"
	case c.Slow < 0.01:
		return fmt.Sprintf("%.1f", c.Ratio)
	}
	return fmt.Sprintf("%.1f (%.0f%%)", c.Ratio, 100*c.Slow)
}

// target is a DNS server that a column is measured at.
type target struct {
	addr    string
	signed  bool
	pids    []int                                     // whose CPU time counts
	metrics func(context.Context) (fleet.Text, error) // nil unless it is muster
}

// matrix is a run with -client.
type matrix struct {
	options
	calm      *estate // stays up, so that each column is compared with a plain query of the same moment
	hosts     int     // addresses in use
	hostsFile string
	cells     map[[2]string]cell
}

// runMatrix measures and prints the matrix. It goes on after a failed cell, and returns all errors at the end.
func runMatrix(ctx context.Context, o options) (err error) {
	if o.upstream, err = startUpstream(o, o.dir, names.Set{}); err != nil {
		return err
	}
	defer o.upstream.stop()
	m := &matrix{options: o, cells: map[[2]string]cell{}}
	if m.hostsFile, err = write(o.dir, "hosts", []string{"192.0.2.7 " + listedHost}); err != nil {
		return err
	}
	m.calm = m.newEstate(state{name: "plain"})
	defer func() { err = errors.Join(err, m.calm.stop()) }()
	if err := m.calm.start(ctx); err != nil {
		return err
	}
	var failures []error
	for _, s := range o.states {
		if ctx.Err() != nil || !m.hasProgram(s) {
			continue
		}
		if err := m.measureState(ctx, s); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", s.name, err))
		}
	}
	failures = append(failures, m.print(), m.runEdges(ctx))
	return errors.Join(failures...)
}

// hasProgram reports whether the program of a state was given.
func (m *matrix) hasProgram(s state) bool {
	switch {
	case s.consul:
		return m.consul != ""
	case s.released:
		return m.release != ""
	}
	return true
}

func (m *matrix) measureState(ctx context.Context, s state) (err error) {
	switch s.name {
	case "calm":
		return m.measureColumn(ctx, s, m.calm.target())
	case "knot":
		dir, err := os.MkdirTemp(m.dir, "knot-")
		if err != nil {
			return err
		}
		knot, err := launchKnot(m.options, dir, &server{name: "knot", domain: names.Domain}, estateZone())
		if err != nil {
			return err
		}
		defer knot.stop()
		return m.measureColumn(ctx, s, target{addr: knot.addr(), pids: []int{knot.PID()}})
	}
	e := m.newEstate(s)
	defer func() { err = errors.Join(err, e.stop()) }()
	if err := e.start(ctx); err != nil {
		return err
	}
	return m.measureColumn(ctx, s, e.target())
}

func (m *matrix) measureColumn(ctx context.Context, s state, t target) error {
	plain, err := m.measureCell(ctx, m.calm.target(), rows[0], max(m.rounds, 3))
	if err != nil {
		return err
	}
	fmt.Printf("%s: beside a plain query of %.1f µs\n", s.name, plain.CPU)
	var failures []error
	for _, r := range m.rows {
		if !s.has(r) || ctx.Err() != nil {
			continue
		}
		c, err := m.measureCell(ctx, t, r, m.rounds)
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", r.name, err))
			continue
		}
		c.State, c.Row, c.Ratio = s.name, r.name, c.CPU/plain.CPU
		m.cells[[2]string{s.name, r.name}] = c
		failures = append(failures, m.record(c))
	}
	return errors.Join(failures...)
}

// measureCell checks a row's answer, and returns the round with the median cost.
func (m *matrix) measureCell(ctx context.Context, t target, r row, rounds int) (cell, error) {
	soon, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if err := t.await(soon, r.question, r.fits); err != nil {
		return cell{}, err
	}

	all := make([]cell, rounds)
	for i := range all {
		file, err := write(m.dir, "queries", r.lines())
		if err != nil {
			return cell{}, err
		}
		if all[i], err = t.measure(ctx, r, file, m.period); err != nil {
			return cell{}, err
		}
	}
	slices.SortFunc(all, func(a, b cell) int { return cmp.Compare(a.CPU, b.CPU) })
	return all[rounds/2], nil
}

// lines returns the row's queries for dnsperf. That rewinds its file at the end, which would slow it down with a single
// line.
func (r row) lines() []string {
	if !r.invented {
		return slices.Repeat([]string{r.question}, 1000)
	}
	return inventNames(r.question, 200_000)
}

// inventNames returns n questions that nobody has asked yet. They differ from the given one at the end of its first label.
func inventNames(question string, n int) []string {
	label, rest, _ := strings.Cut(question, ".")
	run := rand.Uint32()

	lines := make([]string, n)
	for i := range lines {
		lines[i] = fmt.Sprintf("%s-%x-%d.%s", label, run, i, rest)
	}
	return lines
}

func (r row) rcode() string { return cmp.Or(r.empty, "NOERROR") }

// fits reports whether a reply is of the row's kind.
func (r row) fits(m *dns.Msg) bool {
	return dns.RcodeToString[m.Rcode] == r.rcode() && (len(m.Answer) == 0) == (r.empty != "")
}

// await asks a question until the reply is good. It uses TCP, which leaves the caches of the UDP workers cold.
func (t target) await(ctx context.Context, question string, good func(*dns.Msg) bool) error {
	name, qtype, _ := strings.Cut(question, " ")
	query := new(dns.Msg).SetQuestion(name+".", dns.StringToType[qtype]).SetEdns0(1232, t.signed)
	return fleet.Await(ctx, func(context.Context) error {
		reply, _, err := (&dns.Client{Net: "tcp"}).Exchange(query, t.addr)
		if err == nil && !good(reply) {
			return fmt.Errorf("%s: unexpected %s with %d records", question, dns.RcodeToString[reply.Rcode], len(reply.Answer))
		}
		return err
	})
}

func (t target) measure(ctx context.Context, r row, file string, period time.Duration) (cell, error) {
	flags := []string{"-c", "4", "-q", "64"}
	if t.signed {
		flags = append(flags, "-D")
	} else if r.edns {
		flags = append(flags, "-e")
	}
	if r.tcp {
		flags = append(flags, "-m", "tcp")
	}

	var errs [5]error
	var slow [2]float64
	var cpu [2]time.Duration
	var found load
	slow[0], errs[0] = t.slowQueries(ctx) // outside the CPU time
	cpu[0], errs[1] = t.cpu()
	if r.huge {
		found, errs[2] = askInTurn(t.addr, r.question, period)
	} else {
		found, errs[2] = dnsperf(ctx, t.addr, file, period, flags)
	}
	cpu[1], errs[3] = t.cpu()
	slow[1], errs[4] = t.slowQueries(ctx)
	if err := errors.Join(errs[:]...); err != nil {
		return cell{}, err
	}
	if found.rcodes[r.rcode()] != found.completed {
		return cell{}, fmt.Errorf("not all replies are %s: %v", r.rcode(), found.rcodes)
	}
	n := float64(found.completed)
	return cell{CPU: float64((cpu[1] - cpu[0]).Microseconds()) / n, Slow: (slow[1] - slow[0]) / n}, nil
}

func (t target) cpu() (sum time.Duration, err error) {
	for _, pid := range t.pids {
		used, err := groupCPU(pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

func (t target) slowQueries(ctx context.Context) (float64, error) {
	return t.sumOf(ctx, `muster_dns_queries_total\{.*path="slow".*\}`)
}

// sumOf adds up the series that match a regular expression. It is 0 for a peer.
func (t target) sumOf(ctx context.Context, pattern string) (sum float64, err error) {
	if t.metrics == nil {
		return 0, nil
	}
	page, err := t.metrics(ctx)
	if err != nil {
		return 0, err
	}

	series := regexp.MustCompile(`(?m)^` + pattern + ` (\S+)$`)
	for _, match := range series.FindAllStringSubmatch(string(page), -1) {
		n, err := strconv.ParseFloat(match[1], 64)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

func (m *matrix) print() error {
	if len(m.cells) == 0 {
		return nil
	}

	fmt.Println("\nCPU time per query, as a multiple of a plain query (and the share on the slow path, from 1%):")
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	for _, s := range m.states {
		fmt.Fprint(out, "\t", s.name)
	}
	for _, r := range m.rows {
		fmt.Fprint(out, "\n", r.name)
		for _, s := range m.states {
			fmt.Fprint(out, "\t", m.cells[[2]string{s.name, r.name}])
		}
	}
	fmt.Fprintln(out)
	return out.Flush()
}
