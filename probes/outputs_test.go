package probes

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	grpchealth "google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"muster/catalog"
	"muster/contrib/testkit/testwait"
)

// The commands and the web UI take a short cause from a check's output. Their tests read testdata/outputs.json. This test
// shows that real checks report each output of that list, so a new wording here cannot break them unnoticed.
func TestChecksReportTheListedOutputs(t *testing.T) {
	slow(t)

	text, err := os.ReadFile("testdata/outputs.json")
	if err != nil {
		t.Fatal(err)
	}

	var listed []struct{ Name, Output string }
	if err := json.Unmarshal(text, &listed); err != nil {
		t.Fatal(err)
	}

	checks := failingChecks(t)
	if len(checks) != len(listed) {
		t.Errorf("there are %d checks, but the list has %d outputs", len(checks), len(listed))
	}

	recorders := map[string]*recorder{}
	for name, def := range checks {
		recorders[name] = startPassing(t, def)
	}

	deadline := time.Now().Add(testwait.Timeout)
	for _, row := range listed {
		reports := recorders[row.Name]
		if reports == nil {
			t.Errorf("%s: no check has this name", row.Name)
			continue
		}

		if seen := outputsUntil(reports, row.Output, deadline); !slices.Contains(seen, row.Output) {
			t.Errorf("%s: the check reports %q, but the list has %q", row.Name, slices.Compact(seen), row.Output)
		}
	}
}

// failingChecks returns a check for each name in the list.
func failingChecks(t *testing.T) map[string]catalog.CheckDefinition {
	const often = 200 * time.Millisecond

	closed := closedPort(t)
	silent := listen(t, func(c *net.TCPConn) { io.Copy(io.Discard, c) })
	hangsUp := listen(t, answers(""))
	resets := listen(t, func(c *net.TCPConn) {
		c.Read(make([]byte, 64<<10))
		reset(c)
	})
	replica := listen(t, answers("role:slave\r\n"))
	untrusted := serveHTTP(t, true, http.NotFound).URL

	notServing := grpchealth.NewServer()
	notServing.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	ledger := serveGRPC(t, notServing).Addr().String()
	stalled := serveGRPC(t, slowHealth{}).Addr().String()

	shell := func(script string) []string { return []string{"/bin/sh", "-c", script} }

	return map[string]catalog.CheckDefinition{
		"HTTP error":              {HTTP: repliesInTurn(t, 503)},
		"HTTP rate limit":         {HTTP: repliesInTurn(t, 429)},
		"HTTP refused":            {HTTP: "http://" + closed + "/health", Interval: often},
		"HTTP reset":              {HTTP: "http://" + resets + "/health"},
		"HTTP closed early":       {HTTP: "http://" + hangsUp + "/health"},
		"HTTP timeout":            {HTTP: "http://" + silent + "/health", Interval: often, Timeout: shortTimeout},
		"HTTP default timeout":    {HTTP: "http://" + silent + "/health", Interval: often},
		"HTTP certificate":        {HTTP: untrusted + "/health"},
		"gRPC not serving":        {GRPC: ledger},
		"gRPC error":              {GRPC: ledger + "/billing"},
		"gRPC refused":            {GRPC: closed, Interval: often},
		"gRPC timeout":            {GRPC: stalled, Interval: often, Timeout: shortTimeout},
		"TCP refused":             {TCP: closed, Interval: often},
		"TCP wrong answer":        {TCP: replica, Send: "INFO\r\n", Expect: "role:master", Interval: often, Timeout: longTimeout},
		"script":                  {Args: shell("echo disk is full; exit 2"), Interval: often},
		"script without output":   {Args: shell("exit 2"), Interval: often},
		"script of several lines": {Args: shell("echo OK: connected; echo CRITICAL: lag; exit 2"), Interval: often},
		"script timeout":          {Args: shell("echo one; echo two; exec sleep 60"), Interval: often, Timeout: often},
		"script below threshold":  {Args: shell("echo disk is full; exit 2"), Interval: often, Timeout: longTimeout, FailuresBeforeWarning: 1, FailuresBeforeCritical: 3},
		"TTL":                     {TTL: often},
		"flapping":                {HTTP: repliesInTurn(t, 503, 200), Interval: often, FlapLimit: 2},
		"failure below threshold": {HTTP: repliesInTurn(t, 503), Interval: often, Timeout: longTimeout, FailuresBeforeWarning: 1, FailuresBeforeCritical: 3},
		"success below threshold": {HTTP: repliesInTurn(t, 503, 200), Interval: often, Timeout: longTimeout, SuccessBeforePassing: 3},
		"flaky":                   {HTTP: repliesInTurn(t, 503, 503, 200)},
		"unconfirmed":             {HTTP: "http://" + closed + "/health"},
	}
}

// repliesInTurn returns a URL that answers with these status codes, again and again.
func repliesInTurn(t *testing.T, codes ...int) string {
	var requests atomic.Int64

	server := serveHTTP(t, false, func(w http.ResponseWriter, _ *http.Request) {
		turn := int(requests.Add(1)-1) % len(codes)
		w.WriteHeader(codes[turn])
		io.WriteString(w, "db: main\nqueue: 7\n")
	})
	return server.URL + "/health"
}

// startPassing runs a check that has passed until now.
func startPassing(t *testing.T, def catalog.CheckDefinition) *recorder {
	def.ID = "c"
	reports := &recorder{}

	runner := newRunner(t, reports, nil, func(cfg *Config) { cfg.MaxInitialDelay = time.Nanosecond })
	runner.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{def.ID: catalog.Passing})
	return reports
}

var loopbackPort = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// outputsUntil collects outputs until the wanted one is among them. It replaces every port by 8080, as the list does.
func outputsUntil(reports *recorder, wanted string, deadline time.Time) (seen []string) {
	for {
		for _, r := range reports.take() {
			seen = append(seen, loopbackPort.ReplaceAllString(r.output, "127.0.0.1:8080"))
		}

		if slices.Contains(seen, wanted) || time.Now().After(deadline) {
			return seen
		}
		<-time.After(shortTimeout)
	}
}
