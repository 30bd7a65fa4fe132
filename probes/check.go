package probes

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/restartstate"
)

// loggedOutput is the maximum number of output bytes in a log line.
const loggedOutput = 256

// A check is the running state of one check definition.
type check struct {
	def        catalog.CheckDefinition
	thresholds thresholds
	runner     *Runner
	log        *slog.Logger
	ctx        context.Context
	cancel     context.CancelFunc
	place      batchPlace
	ownBeat    atomic.Int64 // its place in the second, while the Runner has few checks
	edited     bool         // it replaced a check with the same ID
	// resend asks a check that reports only changes to report its status again.
	resend       chan struct{}
	waker        *waker         // used by periodic checks only
	listener     *listenerWatch // nil if the target's socket is not watched
	fingerprint  string         // of the fields that affect probing
	reregistered chan struct{}  // signals that the service was registered again
	recheck      chan struct{}  // see [Runner.Recheck]

	// unprobed is nil unless the last probe was inconclusive or turned away. Only the probing goroutine writes it.
	unprobed atomic.Pointer[catalog.Unprobed]
	// replicas are those of its service when a database began to turn it away. The probing goroutine owns it.
	replicas map[server]bool

	// mu is held during each report, so reports keep their order and none follows stop.
	mu           sync.Mutex
	stopped      bool
	state        checkState
	saved        savedCheck        // the state last written to the journal
	succeeded    bool              // at least one probe has succeeded
	reported     catalog.Status    // the last status that Report accepted; empty before the first
	reportedAs   catalog.Condition // the condition of that report
	reportedLate catalog.LateCause // and its cause
	reportFailed bool              // the last report failed, and the error was logged
	output       string            // of the last probe, with its notes
	lastProbe    catalog.LastProbe // zero before the first result
	refused      bool              // the last probe has found the port closed
	slowness     slowness          // fast checks only
	rateLimited  bool              // the last probe was; fast checks only
	socket       targetSocket      // checks of tags only
	detachment   detachment        // checks with the role "replicating" only
	ttl          ttlState          // TTL checks only
	next         atomic.Int64      // when the next probe is due, in Unix nanoseconds; 0 if unknown
}

func newCheck(r *Runner, def catalog.CheckDefinition, status catalog.Status) *check {
	t := thresholdsOf(&def)
	c := &check{
		def: def, thresholds: t, runner: r,
		log:          r.cfg.Logger.With("check", def.ID, "kind", string(def.Kind())),
		resend:       make(chan struct{}, 1),
		waker:        newWaker(),
		fingerprint:  restartstate.Fingerprint(probeFields(def)),
		reregistered: make(chan struct{}, 1),
		recheck:      make(chan struct{}, 1),
		state:        initialState(status, t),
	}
	c.ctx, c.cancel = context.WithCancel(r.ctx)
	if r.listeners != nil && def.Kind().Connects() {
		c.listener = r.listeners.newWatch()
	}
	c.restore(status)
	return c
}

// replace continues from the stopped check that had the same ID. A gap goes on, because a restart often comes with an
// edited registration.
func (c *check) replace(old *check) {
	c.edited = true

	old.mu.Lock()
	c.detachment.outdated = old.detachment.outdated
	old.mu.Unlock()

	if was := old.current(); was.unconfirmed() && old.def.Kind() == c.def.Kind() && c.def.Kind().Probing() {
		c.state = initialState(was.undamped, c.thresholds)
		c.state.status, c.state.gapSince = catalog.Critical, was.gapSince
	}
}

// stop cancels the check. No report follows once it returns. The goroutine ends soon after.
func (c *check) stop() {
	c.cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
}

// syncStatus compares the caller's status for the check with the last one reported. Before the first report, the check
// adopts the caller's status. After it, a difference makes TTL and alias checks report again. Periodic checks do that
// at every probe anyway.
func (c *check) syncStatus(held catalog.Status) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reported == "" && c.state.status != held && !c.state.unconfirmed() {
		c.state = initialState(held, c.thresholds)
	}
	if c.reported == "" || c.reported == held {
		return
	}
	notify.Signal(c.resend)
}

// applyResult updates the state with a probe result and reports the new status. It returns whether the result counted
// toward the thresholds, which that of an extra probe may not.
func (c *check) applyResult(res attempt, seen time.Time, by trigger) (counted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return false
	}
	c.state, counted = c.state.next(res.Result, seen, by, c.thresholds)
	c.lastProbe = catalog.LastProbe{Started: res.start, Result: res.Status}
	c.refused = res.Refused
	c.succeeded = c.succeeded || res.Status != catalog.Critical
	if catalog.IsTagCheck(c.def.ID) {
		c.socket = c.socket.after(c.listener)
	}
	if c.thresholds.fast {
		c.noteRestartDuringProbe(seen)
		c.slowness.probed(res, c.state.status, seen)
		c.rateLimited = res.RateLimited
	}
	if c.thresholds.weighsFailures() {
		c.score(res)
	}
	c.save()

	c.output = c.state.output(res.Result, c.thresholds, outputLimit(&c.def))
	c.reportOrLog(res.reply(), c.output, seen)
	return counted
}

// current returns a copy of the check's state.
func (c *check) current() checkState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// setStatus sets and reports a status without applying thresholds. It returns false if the report must be repeated.
func (c *check) setStatus(res aliasResult, seen time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return true
	}
	c.state = checkState{status: res.Status}
	if res.unconfirmed {
		c.state.gapSince = seen
	}
	return c.reportOrLog(res.reply(), res.Output, seen)
}

// reportOrLog reports the status and returns whether that succeeded. It logs only the first of consecutive errors. The
// caller holds mu.
func (c *check) reportOrLog(reply catalog.Status, output string, seen time.Time) bool {
	err := c.report(reply, output, seen)
	removed := catalog.CodeOf(err) == catalog.NotFound // the Runner hears of that a moment later
	if err != nil && !removed && !c.reportFailed {
		c.log.Error("cannot report check status", "status", c.state.status, "error", err)
	}
	c.reportFailed = err != nil
	return err == nil
}

// report passes the status to Config.Report and logs status changes. The caller holds mu.
func (c *check) report(reply catalog.Status, output string, seen time.Time) error {
	res := health.Result{Status: c.state.status, Seen: seen, Reply: reply, Restarted: c.socket.restarted}
	res.Probe = c.lastProbe
	res.LateCause = c.lateCause()

	switch {
	case c.state.unconfirmed():
		res.Condition = health.Unconfirmed
	case res.LateCause != "":
		res.Condition = health.Late
	}
	if res.LateCause == catalog.Flaky {
		output = health.FlakyOutput(c.state.flakiness.lastFailure)
	}
	res.Output = truncate(output, outputLimit(&c.def))

	if err := c.runner.cfg.Report(c.def.ID, res); err != nil {
		return err
	}

	c.logChange(res)
	c.reported = res.Status
	c.reportedAs = res.Condition
	c.reportedLate = res.LateCause
	return nil
}

// lateCause returns the worst that holds for a check which passes or warns, or "". The caller holds mu.
func (c *check) lateCause() catalog.LateCause {
	switch {
	case !c.state.status.Healthy():
		return ""
	case c.slowness.slow:
		return catalog.Slow
	case c.state.flakiness.flaky:
		return catalog.Flaky
	}
	return ""
}

// logChange logs how a result differs from the last report. The caller holds mu.
func (c *check) logChange(res health.Result) {
	s := res.Status
	if s == c.reported && res.Condition == c.reportedAs && res.LateCause == c.reportedLate {
		return
	}

	previous := cmp.Or(c.reported, "none")
	output := truncate(res.Output, loggedOutput)
	switch {
	case c.state.unconfirmed() && c.refused:
		c.log.Info("check fails, which may be a restart", "output", output)
	case c.state.unconfirmed():
		c.log.Info("check fails, which may be a short failure", "output", output)
	case res.LateCause == catalog.Flaky:
		c.log.Info("check is flaky: it fails some of its probes", "output", truncate(c.state.flakiness.lastFailure, loggedOutput))
	case res.LateCause == catalog.Slow && c.isTurnedAway():
		c.log.Info("check counts as slow while its database turns it away")
	case res.LateCause == catalog.Slow:
		c.log.Warn("check is slow: its probe takes much longer than usual", "usual", c.slowness.usual().Round(time.Millisecond))
	case s == c.reported && c.reportedAs == health.Late:
		c.log.Info("check is no longer slow or flaky")
	case s == catalog.Passing:
		c.log.Info("check passes", "previous", previous)
	case catalog.IsTagCheck(c.def.ID): // the normal state of a replica
		c.log.Info("check of a tag does not pass", "status", s, "previous", previous, "output", output)
	default:
		c.log.Warn("check does not pass", "status", s, "previous", previous, "output", output)
	}
}

func (c *check) recordMetrics(res Result, took time.Duration) {
	c.runner.cfg.Metrics.Probed(string(c.def.Kind()), cmp.Or(string(res.Status), "none"), took)
}

// recoverPanic calls run and turns a panic into a critical result, so that the agent keeps running.
func (c *check) recoverPanic(run func() Result) (res Result) {
	defer func() {
		if p := recover(); p != nil {
			c.log.Error("probe panicked", "panic", p, "stack", string(debug.Stack()))
			res = Result{Status: catalog.Critical, Output: fmt.Sprintf("the probe itself broke, see the agent's log: %v", p)}
		}
	}()
	return run()
}

// sameProbe reports whether two definitions are probed in the same way. Fields that do not affect probing are excluded
// by name, so a change of any new field restarts the check.
func sameProbe(a, b *catalog.CheckDefinition) bool {
	return reflect.DeepEqual(probeFields(*a), probeFields(*b))
}

func probeFields(d catalog.CheckDefinition) catalog.CheckDefinition {
	d.Name, d.Notes, d.ServiceID, d.Status = "", "", "", ""
	d.DeregisterCriticalServiceAfter = 0
	if len(d.Header) == 0 {
		d.Header = nil
	}
	if len(d.Args) == 0 {
		d.Args = nil
	}
	return d
}
