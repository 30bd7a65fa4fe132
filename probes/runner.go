package probes

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/restartstate"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/metrics"
)

// Registered tells the Runner that a check's service was registered again, which usually means that it restarted. If the
// check fails, it is probed soon, like a new one.
func (r *Runner) Registered(checkID string) {
	if c := r.check(checkID); c != nil {
		notify.Signal(c.reregistered)
	}
}

// Policy restricts where probes go.
type Policy interface {
	// Allow returns an error for an address that probes must not contact. Such a probe is inconclusive.
	Allow(netip.Addr) error
}

// Config configures a Runner. Report, State, Logger and Metrics are required.
type Config struct {
	// Report receives the status after every probe, heartbeat and change of an alias target, even if the status is
	// unchanged. The output is valid UTF-8 within the check's limit. Calls for
	// different checks are concurrent; calls for one check are not. Report must not call the Runner. After an error,
	// the status is reported again at the next probe, after a second (alias) or after a TTL.
	Report func(checkID string, result health.Result) error
	// State is this agent's copy of the catalog, which aliases and the checks of a database's role read.
	State *state.State
	// Visible returns the part of a snapshot that a check's token may read. Nil means all of it.
	Visible func(snap *state.Snapshot, checkID string) *state.Snapshot
	// Current is closed once State no longer holds data from before the agent started. Aliases wait for it. Nil
	// means that State is always current.
	Current <-chan struct{}
	// StateAge returns the time since State was last known to be current. Nil means 0.
	StateAge func() time.Duration
	// Node is the name of this agent's node, and the default target of aliases.
	Node string
	// MaxInitialDelay limits the random delay before a check's first probe. The interval also limits it. 0 means 500
	// ms.
	MaxInitialDelay time.Duration
	// MaxConcurrent limits how many probes run at once. 0 means 512. Extra probes between intervals have an eighth as
	// many additional slots. Fast checks have their own slots, and at least as many.
	MaxConcurrent int
	// MaxHeld limits how many connections checks with "hold" keep open. Further checks hold none. 0 means half of the
	// open file limit.
	MaxHeld int
	// WatchListeners probes a check at once when the listening socket of its target on this host
	// closes or opens. It has an effect only on Linux.
	WatchListeners bool
	// Beat starts regular probes together if they are due at about the same time; see [check.onBeat]. It may be nil.
	Beat *wait.Beat
	// Policy restricts the addresses that probes contact. Nil allows all.
	Policy Policy
	// Network carries the TCP and UDP connections of probes. Nil means the host's network.
	Network sockets.Network
	// ReportInconclusive receives the reason for each inconclusive probe. The rules of Report apply. It may be nil.
	ReportInconclusive func(checkID, reason string)
	// Journal keeps counters and deadlines across agent restarts. With nil, checks start from scratch.
	Journal *restartstate.Journal
	// OwnDelay is left out of the time that targets take. It may be nil.
	OwnDelay *owndelay.Meter
	Logger   *slog.Logger
	Metrics  *metrics.Checks
}

// Runner runs a set of checks. Its methods are safe for concurrent use.
type Runner struct {
	cfg        Config
	egress     *egress
	kinds      map[catalog.Kind]runFunc
	slots      chan struct{} // one token per running probe
	extraSlots chan struct{} // additional tokens for extra probes
	fastSlots  chan struct{} // in place of slots, for fast checks
	restraint  restraint     // of regular probes
	held       *connBudget
	pauses     handshakePauses
	listeners  *listenerPoller // nil if sockets are not watched
	saved      savedState
	fewChecks  atomic.Bool // each check has a beat of its own
	ctx        context.Context
	cancel     context.CancelFunc
	wg         sync.WaitGroup // counts the goroutines of checks

	mu     sync.Mutex
	checks map[string]*check // by ID; nil after Close
}

// New returns a Runner without checks.
func New(cfg Config) *Runner {
	cfg.MaxInitialDelay = cmp.Or(cfg.MaxInitialDelay, 500*time.Millisecond)
	cfg.MaxConcurrent = cmp.Or(cfg.MaxConcurrent, 512)
	if cfg.MaxHeld == 0 {
		cfg.MaxHeld = defaultMaxHeld()
	}
	r := &Runner{
		cfg: cfg, egress: &egress{cfg.Network, cfg.Policy}, kinds: kinds(), held: newConnBudget(cfg.MaxHeld), checks: map[string]*check{},
		saved: newSavedState(cfg.Journal),
		slots: make(chan struct{}, cfg.MaxConcurrent), extraSlots: make(chan struct{}, max(1, cfg.MaxConcurrent/8)),
	}
	r.restraint = newRestraint(cfg.OwnDelay)

	// A fast check that hangs takes a slot all the time, and one that waits for a slot notices nothing. So only the
	// limit on open files bounds their slots: they get half of what held connections leave.
	r.fastSlots = make(chan struct{}, max(cfg.MaxConcurrent, defaultMaxHeld()/2))

	for kind := range r.kinds {
		cfg.Metrics.Kind(string(kind))
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if cfg.WatchListeners {
		r.listeners = pollerFor(cfg.Network, cfg.Beat, cfg.Logger)
	}
	return r
}

// check returns the check with the ID, or nil.
func (r *Runner) check(id string) *check {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checks[id]
}

// Reconcile makes the Runner run exactly defs, which must be valid and normalized and must not be modified later. It
// skips definitions without a probe, and repeated IDs.
//
// A check whose probe is unchanged keeps its schedule and counters. A changed check restarts and is probed at once.
// After Reconcile returns, removed checks and old definitions report nothing.
//
// last holds the caller's status of each check, from which the check continues. A check without an entry starts with
// the initial status of its definition.
func (r *Runner) Reconcile(defs []catalog.CheckDefinition, last map[string]catalog.Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gone := maps.Clone(r.checks)
	for i := range defs {
		if r.kinds[defs[i].Kind()] != nil {
			delete(gone, defs[i].ID)
		}
	}
	r.change(defs, last, slices.Collect(maps.Keys(gone)))
}

// Change is like Reconcile, but leaves other checks alone. It stops only those whose IDs are in gone.
func (r *Runner) Change(defs []catalog.CheckDefinition, last map[string]catalog.Status, gone []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.change(defs, last, gone)
}

// change is Change for a caller that holds mu.
func (r *Runner) change(defs []catalog.CheckDefinition, last map[string]catalog.Status, gone []string) {
	if r.checks == nil {
		return
	}
	for _, id := range gone {
		if c := r.checks[id]; c != nil {
			c.stop()
			c.deleteSaved()
			delete(r.checks, id)
		}
	}
	seen := make(map[string]bool, len(defs))
	var started []*check
	for i := range defs {
		def := &defs[i]
		if seen[def.ID] || r.kinds[def.Kind()] == nil {
			continue
		}
		seen[def.ID] = true
		status := cmp.Or(last[def.ID], def.InitialStatus())
		old := r.checks[def.ID]
		if old != nil {
			if sameProbe(&old.def, def) {
				old.syncStatus(status)
				continue
			}
			old.stop()
		}
		c := newCheck(r, *def, status)
		if old != nil {
			c.replace(old)
		}
		r.checks[def.ID], started = c, append(started, c)
	}
	r.assignBeats()
	for i, c := range started {
		c.place = batchPlace{index: i, size: len(started)}
		r.wg.Go(func() { r.kinds[c.def.Kind()](c.ctx, c) })
	}
}

// PassAtFirstSuccess waives success_before_passing once for the checks that have not failed yet. It is for services that
// were running before this Runner knew them.
func (r *Runner) PassAtFirstSuccess() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.checks {
		c.mu.Lock()
		if c.state.failures == 0 {
			c.state.successes = max(c.state.successes, c.thresholds.successes)
		}
		c.mu.Unlock()
	}
}

// Update records a heartbeat of a TTL check: it reports the status and extends the deadline. It returns Invalid for a
// bad status or another kind of check, NotFound for an unknown check, Unavailable after Close, or the error of Report.
func (r *Runner) Update(checkID string, s catalog.Status, output string) error {
	if !s.Valid() {
		return catalog.Errorf(catalog.Invalid, "status %q is not one of passing, warning, critical", string(s))
	}
	r.mu.Lock()
	c, closed := r.checks[checkID], r.checks == nil
	r.mu.Unlock()
	switch {
	case closed:
		return catalog.Errorf(catalog.Unavailable, "check %q: this agent is shutting down", checkID)
	case c == nil:
		return errUnknownCheck(checkID)
	case c.def.Kind() != catalog.KindTTL:
		return catalog.Errorf(catalog.Invalid, "CheckID %q does not have associated TTL: it is probed (%s)", checkID, c.def.Kind())
	}
	return c.update(s, output, time.Now())
}

// errUnknownCheck returns the error for an unknown ID. Consul clients match the start of this text, and of the one for
// a check without a TTL.
func errUnknownCheck(checkID string) error {
	return catalog.Errorf(catalog.NotFound, "Unknown check ID %q: this agent has none by that id; a check's name is not its id", checkID)
}

// Close stops all checks, kills running scripts, and waits for all goroutines.
func (r *Runner) Close() {
	r.cancel()
	r.mu.Lock()
	for _, c := range r.checks {
		c.stop()
	}
	r.checks = nil
	r.mu.Unlock()
	r.wg.Wait()
	if r.listeners != nil {
		r.listeners.close()
	}
}

// Next returns when a check is due for its next probe, or when a TTL check expires. A wake-up or heartbeat may come
// earlier. It returns the zero time for unknown checks, aliases, expired TTL checks, and checks that were not probed
// yet.
func (r *Runner) Next(checkID string) time.Time {
	c := r.check(checkID)
	if c == nil {
		return time.Time{}
	}
	switch c.def.Kind() {
	case catalog.KindAlias:
		return time.Time{}
	case catalog.KindTTL:
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.ttl.expired {
			return time.Time{}
		}
		return c.ttl.deadline
	}
	if next := c.next.Load(); next != 0 {
		return time.Unix(0, next)
	}
	return time.Time{}
}
