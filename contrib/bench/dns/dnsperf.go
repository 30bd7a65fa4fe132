//go:build linux

package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The settings of dnsperf. 200 outstanding queries fill batches of 64, and do not overflow a default socket buffer.
const (
	clientSockets = 10
	outstanding   = 200
)

// load is the result of a dnsperf run.
type load struct {
	sent, completed, lost int
	qps                   float64
	bytes                 int            // of the average response
	rcodes                map[string]int // number of responses by code
}

// runDnsperf sends the queries of a file to a server for a period. flags are passed to dnsperf, and override
// the usual ones.
func runDnsperf(ctx context.Context, s *server, file string, period time.Duration, mode string, flags ...string) (load, error) {
	if mode == "doh" {
		return runH2load(ctx, s, file, period)
	}
	flags = append([]string{"-e", "-m", cmp.Or(mode, "udp")}, flags...)
	found, err := dnsperf(ctx, "127.0.0.1:"+strconv.Itoa(s.portFor(mode)), file, period, flags)
	if err != nil {
		return load{}, fmt.Errorf("%s: %w", s.name, err)
	}
	return found, nil
}

// dnsperf is runDnsperf for any IPv4 address. Its queries have no EDNS unless flags say so.
func dnsperf(ctx context.Context, addr, file string, period time.Duration, flags []string) (load, error) {
	ctx, cancel := context.WithTimeout(ctx, period+15*time.Second) // dnsperf can hang at an overloaded server
	defer cancel()
	host, port, _ := strings.Cut(addr, ":")
	args := []string{
		"-s", host, "-p", port, "-d", file,
		"-c", strconv.Itoa(clientSockets), "-q", strconv.Itoa(outstanding), "-t", "2", "-W",
		"-l", strconv.FormatFloat(period.Seconds(), 'f', -1, 64),
		"-O", "suppress=timeouts,unexpected,congestion,sockready",
	}
	args = append(args, flags...)
	out, err := exec.CommandContext(ctx, "dnsperf", args...).CombinedOutput()
	if err != nil {
		return load{}, fmt.Errorf("dnsperf: %w: %.500s", err, out)
	}
	found, err := parseDnsperf(string(out))
	if err != nil {
		return load{}, fmt.Errorf("dnsperf: %w in %.500q", err, out)
	}
	return found, nil
}

// parseDnsperf reads the statistics at the end of dnsperf's output.
func parseDnsperf(out string) (load, error) {
	found := load{rcodes: map[string]int{}}
	var err error
	number := func(text string) int {
		n, e := strconv.Atoi(text)
		if e != nil && err == nil {
			err = e
		}
		return n
	}
	for line := range strings.Lines(out) {
		label, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		words := strings.Fields(value)
		if len(words) == 0 {
			continue
		}
		switch label {
		case "Queries sent":
			found.sent = number(words[0])
		case "Queries completed":
			found.completed = number(words[0])
		case "Queries lost":
			found.lost = number(words[0])
		case "Average packet size": // request 53, response 101
			found.bytes = number(words[len(words)-1])
		case "Queries per second":
			if found.qps, err = strconv.ParseFloat(words[0], 64); err != nil {
				return load{}, err
			}
		case "Response codes": // NOERROR 99 (99.00%), NXDOMAIN 1 (1.00%)
			for part := range strings.SplitSeq(value, ",") {
				if f := strings.Fields(part); len(f) >= 2 {
					found.rcodes[f[0]] = number(f[1])
				}
			}
		}
	}
	if err == nil && (found.completed == 0 || found.qps == 0) {
		err = fmt.Errorf("no query was answered")
	}
	return found, err
}

// runH2load replaces runDnsperf for HTTPS. The DoH mode of dnsperf 2.10 stalls when several responses arrive together.
func runH2load(ctx context.Context, s *server, file string, period time.Duration) (load, error) {
	uris := file + ".uris"
	if err := writeURIs(file, uris); err != nil {
		return load{}, err
	}
	out, err := exec.CommandContext(ctx, "h2load", "-D", strconv.FormatFloat(period.Seconds(), 'f', -1, 64),
		"-c", strconv.Itoa(clientSockets), "-m", strconv.Itoa(outstanding/clientSockets),
		"-i", uris, "-B", "https://127.0.0.1:"+strconv.Itoa(s.portFor("doh"))).CombinedOutput()
	if err != nil {
		return load{}, fmt.Errorf("h2load against %s: %w: %.500s", s.name, err, out)
	}
	return parseH2load(string(out), period)
}

// writeURIs converts a file of queries to DoH URIs.
func writeURIs(questions, path string) error {
	in, err := os.Open(questions)
	if err != nil {
		return err
	}
	defer in.Close()
	var lines strings.Builder
	for scan := bufio.NewScanner(in); scan.Scan(); {
		name, qtype, _ := strings.Cut(scan.Text(), " ")
		query, err := pack(0, name, qtype)
		if err != nil {
			return err
		}
		fmt.Fprintf(&lines, "https://muster/dns-query?dns=%s\n", base64.RawURLEncoding.EncodeToString(query))
	}
	return os.WriteFile(path, []byte(lines.String()), 0o600)
}

var (
	h2loadRequests = regexp.MustCompile(`requests: \d+ total, (\d+) started, (\d+) done, (\d+) succeeded`)
	h2loadTraffic  = regexp.MustCompile(`traffic: .* \((\d+)\) data`)
)

// parseH2load reads the statistics at the end of h2load's output.
func parseH2load(out string, period time.Duration) (load, error) {
	counts, traffic := h2loadRequests.FindStringSubmatch(out), h2loadTraffic.FindStringSubmatch(out)
	if counts == nil || traffic == nil {
		return load{}, fmt.Errorf("no counts in the output of h2load: %.500q", out)
	}
	var n [4]int
	for i, text := range append(counts[1:], traffic[1]) {
		n[i], _ = strconv.Atoi(text) // the patterns match only digits
	}
	if n[2] == 0 {
		return load{}, fmt.Errorf("no query was answered: %.500q", out)
	}
	return load{
		sent: n[0], completed: n[2], lost: n[1] - n[2], qps: float64(n[2]) / period.Seconds(), bytes: n[3] / n[2],
		rcodes: map[string]int{"NOERROR": n[2]},
	}, nil
}
