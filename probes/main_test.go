package probes

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/state"
	"muster/metrics"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// report is one call of Config.Report.
type report struct {
	id     string
	status catalog.Status
	output string
	seen   time.Time
}

// recorder records reports, and returns err for each.
type recorder struct {
	mu      sync.Mutex
	reports []report
	err     error
}

func (o *recorder) report(id string, s catalog.Status, output string, seen time.Time) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reports = append(o.reports, report{id, s, output, seen})
	return o.err
}

func (o *recorder) setErr(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.err = err
}

// take returns the reports since the last call.
func (o *recorder) take() []report {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := o.reports
	o.reports = nil
	return out
}

// statuses is like take, but returns only the statuses, as in "passing critical".
func (o *recorder) statuses() string {
	var out string
	for i, s := range o.take() {
		if i > 0 {
			out += " "
		}
		out += string(s.status)
	}
	return out
}

// newRunner returns a Runner that is closed when the test ends. state may be nil.
func newRunner(t *testing.T, o *recorder, st *state.State, change func(*Config)) *Runner {
	t.Helper()
	if st == nil {
		st = state.New()
	}
	cfg := Config{
		Report: o.report, Snapshot: st.Snapshot, Node: "n1",
		Logger:  slog.New(slog.DiscardHandler),
		Metrics: metrics.New(metrics.Build{}).Checks,
	}
	if change != nil {
		change(&cfg)
	}
	r := New(cfg)
	t.Cleanup(r.Close)
	return r
}

// stubProbe makes p the probe of all TCP checks.
func (r *Runner) stubProbe(p probe) {
	r.kinds[catalog.KindTCP] = periodic(10*time.Second, stateless(p))
}

// tcpCheck returns a definition for use with stubProbe.
func tcpCheck(id string, interval time.Duration) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, Name: id, TCP: "127.0.0.1:1", Interval: interval}
}

// advance moves the synctest clock forward and waits for the work that is due.
func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// runProbe runs one probe with a timeout, as the schedule does.
func runProbe(t *testing.T, open opener, def catalog.CheckDefinition, timeout time.Duration) Result {
	t.Helper()
	run, done := open(&def, nil)
	defer done()
	ctx, cancel := context.WithTimeoutCause(t.Context(), timeout, fmt.Errorf("no answer within %v", timeout))
	defer cancel()
	return run(ctx, &def)
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(20 * time.Second)
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("still not so: %s", what)
		}
	}
}
