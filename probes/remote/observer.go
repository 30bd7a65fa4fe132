package remote

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/restartstate"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/metrics"
)

// Applier writes a command to the raft log. After an error, the command may or may not be applied.
type Applier interface {
	Apply(ctx context.Context, c command.Command) (command.Result, error)
}

// Prober runs exactly the checks of the last Reconcile call, each starting from its status in last. It calls the
// Observer's Report and ReportInconclusive from any goroutine.
type Prober interface {
	Reconcile(defs []catalog.CheckDefinition, last map[string]catalog.Status)
}

// Permissions knows what this agent's token may write.
type Permissions interface {
	// PredictRefusal returns an error if the servers' ACLs would refuse a command from this agent.
	PredictRefusal(*state.Snapshot, command.Command) error
}

// Config configures an Observer. Permissions, UpdateInterval, DiscardOutput and Journal are optional.
type Config struct {
	Node        string // name of this agent's node
	Prober      Prober
	Applier     Applier
	State       *state.State // this agent's copy of the catalog
	Permissions Permissions  // nil permits everything
	// UpdateInterval is how often output changes are sent while the status stays the same. With 0 they are sent at
	// once.
	UpdateInterval time.Duration
	// DiscardOutput reports whether results lose their output.
	DiscardOutput func() bool
	// Journal keeps the status logs of targets across agent restarts. It may be nil.
	Journal *restartstate.Journal
	Logger  *slog.Logger
	Metrics *metrics.Observers
}

// Observer probes the checks that are assigned to this agent, and records the results in the catalog. The agent gets
// checks only if its node has the meta key [catalog.MetaObserves].
type Observer struct {
	cfg    Config
	saved  savedState
	urgent chan struct{} // capacity 1; signals a result that must be sent at once
	// newOutput has capacity 1. It signals a result that differs only in its output, and so waits for UpdateInterval.
	newOutput chan struct{}

	mu         sync.Mutex
	results    map[string]result     // by target ID
	statusLogs map[string]statusLog  // by target ID
	coverage   map[checkKey]coverage // of nodes without an agent; replaced, and never modified

	// The Run goroutine owns the fields below.
	targets           map[string]target
	assignmentChanged <-chan struct{} // closed when the assignment may have changed; nil before the first
	reassignDelay     time.Duration   // how long to collect further changes before reassigning
	sent              map[string]sentResult
	critical          map[string]time.Time // since when this agent has seen a target's check critical
	flushed           time.Time            // when output-only changes were last sent
	aclChanged        <-chan struct{}      // closed when permissions may have changed
	refusal           error                // the first ACL error of this sync
	refused           bool                 // the previous sync had an ACL error
}

// result is the prober's latest report for a target. An empty status means that this agent abstains.
type result struct {
	status catalog.Status
	output string
}

// sentResult is a result in flight. This agent's copy of the catalog may take a while to show it.
type sentResult struct {
	result
	at time.Time
}

const (
	batchDelay          = 3 * time.Millisecond   // how long a result waits to be batched with others
	idleInterval        = time.Minute            // longest time between syncs
	busyInterval        = time.Second            // time between syncs while a result or deregistration is pending
	minReassignDelay    = 20 * time.Millisecond  // shortest delay before a reassignment
	reassignDelayFactor = 20                     // the delay is this many times the duration of an assignment, which grows with the cluster
	applyTimeout        = 5 * time.Second        // after this, a command is sent again
	minBackoff          = 100 * time.Millisecond // after a failed sync
	maxBackoff          = 2 * time.Second
	maxCommands         = 256 // per log entry
)

// New returns an Observer. Call Run to start it.
func New(cfg Config) *Observer {
	return &Observer{
		cfg: cfg, saved: newSavedState(cfg.Journal), urgent: make(chan struct{}, 1), results: map[string]result{}, statusLogs: map[string]statusLog{},
		targets: map[string]target{}, sent: map[string]sentResult{}, critical: map[string]time.Time{},
		newOutput: make(chan struct{}, 1),
	}
}

// Report receives a result from the prober. It always returns nil.
func (o *Observer) Report(id string, res health.Result) error {
	if o.cfg.DiscardOutput != nil && o.cfg.DiscardOutput() {
		res.Output = ""
	}
	o.record(id, result{res.Status, res.Output}, res.Seen)
	return nil
}

// ReportInconclusive receives the reason for an inconclusive probe. This agent then abstains for that target.
func (o *Observer) ReportInconclusive(id, reason string) {
	o.record(id, result{"", reason}, time.Time{})
}

func (o *Observer) record(id string, v result, seen time.Time) {
	o.mu.Lock()
	old, known := o.results[id]
	o.results[id] = v
	if p, is := o.statusLogs[id]; is && v.status != "" && v.status != p.status {
		o.statusLogs[id] = p.with(v, seen)
		o.saved.save(id, o.statusLogs[id])
	}
	o.mu.Unlock()
	if !known || old.status != v.status || o.cfg.UpdateInterval == 0 && old != v {
		notify.Signal(o.urgent)
	} else if old != v {
		notify.Signal(o.newOutput)
	}
}

// Run syncs with the catalog until ctx ends: at once, when the assignment may have changed, and when there is a result
// to send. Call it only once.
func (o *Observer) Run(ctx context.Context) {
	o.flushed = time.Now()
	backoff, failing := wait.Backoff{Min: minBackoff, Max: maxBackoff}, false
	for ctx.Err() == nil {
		snap := o.cfg.State.Snapshot()
		o.aclChanged = snap.ACLChanged()
		commands := o.assign(snap)
		now := time.Now()
		observations, waiting := o.pendingCommands(snap, now)
		err := o.send(ctx, o.permitted(snap, append(commands, observations...)))
		if ctx.Err() != nil {
			return
		}
		delay := idleInterval
		if waiting || len(observations) > 0 {
			delay = busyInterval
		}
		o.logRefusal()
		if err != nil && !failing {
			o.cfg.Logger.Warn("cannot record the results of external probes, retrying", "error", err)
		}
		if failing = err != nil; failing {
			delay = backoff.Next()
		} else {
			backoff.Reset()
		}
		o.waitForWork(ctx, delay, !failing)
	}
}

// waitForWork sleeps for delay. If wakeable is set, it returns sooner after an event, with a short delay to batch
// further ones.
func (o *Observer) waitForWork(ctx context.Context, delay time.Duration, wakeable bool) {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	var urgent, assigned, aclChanged, newOutput <-chan struct{}
	var outputsDue <-chan time.Time
	if wakeable { // during a backoff, events must not cause more attempts
		urgent, assigned = o.urgent, o.assignmentChanged
		newOutput = o.newOutput
		if len(o.targets) > 0 {
			aclChanged = o.aclChanged
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-urgent:
			urgent, assigned, aclChanged = nil, nil, nil
			timer.Reset(batchDelay)
		case <-assigned:
			assigned, aclChanged = nil, nil
			timer.Reset(o.reassignDelay)
		case <-aclChanged:
			assigned, aclChanged = nil, nil
			timer.Reset(o.reassignDelay)
		case <-newOutput:
			newOutput = nil
			outputsDue = time.After(max(batchDelay, time.Until(o.flushed.Add(o.cfg.UpdateInterval))))
		case <-outputsDue:
			return
		case <-timer.C:
			return
		}
	}
}

// send applies commands in order. If the catalog rejects some, it sends the rest and returns the first such error.
func (o *Observer) send(ctx context.Context, commands []command.Command) error {
	var refused error
	for len(commands) > 0 {
		batch := &command.Batch{Commands: commands[:min(len(commands), maxCommands)]}
		commands = commands[len(batch.Commands):]
		within, cancel := context.WithTimeout(ctx, applyTimeout)
		res, err := o.cfg.Applier.Apply(within, batch)
		cancel()
		if err != nil {
			return err
		}
		for _, out := range res.Batch {
			// NotFound means that the check was removed, and a mismatch that it was redefined. The next sync sees both.
			if out.Err != nil && catalog.CodeOf(out.Err) != catalog.NotFound && refused == nil {
				refused = out.Err
			}
		}
		o.cfg.Metrics.Recorded(len(batch.Commands))
	}
	return refused
}

// permit returns an error if the servers would refuse a command, and keeps the first such error for the log.
func (o *Observer) permit(snap *state.Snapshot, c command.Command) error {
	if o.cfg.Permissions == nil {
		return nil
	}
	err := o.cfg.Permissions.PredictRefusal(snap, c)
	if o.refusal == nil {
		o.refusal = err
	}
	return err
}

// permitted removes the commands that the servers would refuse, because one of them would fail the whole batch.
func (o *Observer) permitted(snap *state.Snapshot, commands []command.Command) []command.Command {
	return slices.DeleteFunc(commands, func(c command.Command) bool { return o.permit(snap, c) != nil })
}

// logRefusal warns when refusals begin. Call it at the end of each sync.
func (o *Observer) logRefusal() {
	if o.refusal != nil && !o.refused {
		o.cfg.Logger.Warn("the agent's token lacks a permission for external probes; some results are not recorded", "error", o.refusal)
	}
	o.refusal, o.refused = nil, o.refusal != nil
}
