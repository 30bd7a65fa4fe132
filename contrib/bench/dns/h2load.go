//go:build linux

package main

import (
	"bufio"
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
