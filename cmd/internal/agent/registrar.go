package agent

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/local"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/probes"
	"muster/probes/remote"
)

// registrar implements httpapi.Registrations. It keeps the probes in step with the local store, so that a check accepts
// updates as soon as its registration returns.
type registrar struct {
	node     *cluster.Node
	store    *local.Store
	runner   *probes.Runner
	observer *remote.Observer
	failures *failureTimer
	done     <-chan struct{} // closed when the agent must stop
	log      *slog.Logger

	probesMu sync.Mutex // serializes syncProbes
}

// Checks implements httpapi.Registrations.
func (r *registrar) Checks() []*catalog.Check { return r.store.Checks() }

// Changed implements httpapi.Registrations.
func (r *registrar) Changed() <-chan struct{} { return r.store.Changed() }

// Instances implements httpapi.Registrations. Instances with EnableTagOverride have the tags from the catalog.
func (r *registrar) Instances() []*catalog.Instance {
	all := r.store.Instances()
	snap := r.node.State.Snapshot()
	for n, i := range all {
		if !i.EnableTagOverride {
			continue
		}
		if have := snap.Instance(i.Node, i.ID); have != nil {
			shown := *i
			shown.Tags = have.Tags
			all[n] = &shown
		}
	}
	return all
}

// Register implements httpapi.Registrations.
func (r *registrar) Register(by *command.Author, def catalog.ServiceDefinition, replaceChecks bool) error {
	if err := r.store.As(by).Register(def, replaceChecks); err != nil {
		return err
	}
	r.syncProbes()
	def = def.Normalize()
	r.runner.Registered(def.ID)
	for _, c := range def.Checks {
		r.runner.RestartTTL(c.ID)
	}
	r.awaitService(def.ID)
	return nil
}

// RegisterCheck implements httpapi.Registrations.
func (r *registrar) RegisterCheck(by *command.Author, def catalog.CheckDefinition) error {
	err := r.store.As(by).RegisterCheck(def)
	r.syncProbes()
	if err == nil {
		id := def.Normalize().ID
		r.runner.RestartTTL(id)
		r.awaitCheck(id)
	}
	return err
}

// Deregister implements httpapi.Registrations.
func (r *registrar) Deregister(by *command.Author, serviceID string) error {
	err := r.store.As(by).Deregister(serviceID)
	r.syncProbes()
	if err == nil {
		r.awaitService(serviceID)
	}
	return err
}

// DeregisterCheck implements httpapi.Registrations.
func (r *registrar) DeregisterCheck(by *command.Author, checkID string) error {
	err := r.store.As(by).DeregisterCheck(checkID)
	r.syncProbes()
	if err == nil {
		r.awaitCheck(checkID)
	}
	return err
}

// UpdateTTL implements httpapi.Registrations.
func (r *registrar) UpdateTTL(checkID string, status catalog.Status, output string) error {
	err := r.runner.Update(checkID, status, output)
	if err == nil {
		r.awaitCheck(checkID)
	}
	return err
}

// SetMaintenance implements httpapi.Registrations.
func (r *registrar) SetMaintenance(by *command.Author, serviceID string, on bool, reason string, lasts time.Duration) error {
	err := r.store.As(by).SetMaintenance(serviceID, on, reason, lasts)
	if err == nil {
		r.awaitService(serviceID)
	}
	return err
}

// Drain implements httpapi.Registrations.
func (r *registrar) Drain(by *command.Author, serviceID, reason string) (time.Duration, error) {
	if _, err := r.store.As(by).Drain(serviceID, reason); err != nil {
		return 0, err
	}
	r.awaitService(serviceID)
	return r.drainTime(serviceID), nil
}

// CheckState implements httpapi.Registrations.
func (r *registrar) CheckState(checkID string) (catalog.CheckState, bool) {
	s, ok := r.store.CheckState(checkID)
	s.Listener = r.runner.Listener(checkID)
	return s, ok
}

// Observed implements httpapi.Registrations.
func (r *registrar) Observed(node, checkID string) (catalog.CheckState, bool) {
	c := r.node.State.Snapshot().Check(node, checkID)
	if c == nil {
		return catalog.CheckState{}, false
	}
	return r.observer.CheckState(c)
}

// Next implements httpapi.Registrations.
func (r *registrar) Next(checkID string) time.Time { return r.runner.Next(checkID) }

// syncProbes makes the runner probe the checks that the store defines now.
func (r *registrar) syncProbes() {
	r.probesMu.Lock()
	defer r.probesMu.Unlock()
	defs := r.store.Definitions()
	last := make(map[string]catalog.Status, len(defs))
	for _, c := range r.store.Checks() {
		last[c.ID] = c.Status
	}
	r.runner.Reconcile(defs, last)
}

// followInterval is the minimum time between two passes of followStore. The store also changes with every new probe
// result.
const followInterval = 100 * time.Millisecond

// followStore updates the probes after store changes that bypass the registrar, such as reaping.
func (r *registrar) followStore(ctx context.Context) {
	for {
		changed := r.store.Changed()
		r.syncProbes()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		if wait.Sleep(ctx, followInterval) != nil {
			return
		}
	}
}

// report passes a probe result to the store.
func (r *registrar) report(checkID string, status catalog.Status, output string, seen time.Time) error {
	r.failures.record(checkID, status, seen)
	if r.node.Config().DiscardCheckOutput {
		output = ""
	}
	return r.store.Report(checkID, status, output, seen)
}

// ownWriteTimeout is how long a registration call waits for its change to appear in the catalog. After that the call
// still succeeds: the change is saved locally and synced later.
const ownWriteTimeout = 2 * time.Second

// awaitService waits until this agent's catalog, and so its DNS, matches the local registration of a service. An empty
// id means the node and its checks. Programs often query right after they register.
func (r *registrar) awaitService(id string) {
	r.awaitCatalog(func(snap *state.Snapshot) bool { return r.store.ServiceSynced(snap, id) })
}

func (r *registrar) awaitCheck(id string) {
	r.awaitCatalog(func(snap *state.Snapshot) bool { return r.store.CheckSynced(snap, id) })
}

func (r *registrar) awaitCatalog(shown func(*state.Snapshot) bool) {
	node := r.node.Config().NodeName
	over := time.NewTimer(ownWriteTimeout)
	defer over.Stop()
	for r.node.Forwarder.Leader() != "" {
		snap := r.node.State.Snapshot()
		changed := snap.NodeIndex(node).Changed
		if shown(snap) {
			return
		}
		r.store.SyncNow()
		select {
		case <-changed:
		case <-over.C:
			return
		case <-r.done:
			return
		}
	}
}

// drainMargin is the time for a change to reach all agents. It is added to the DNS TTL.
const drainMargin = time.Second

// drainTime returns how long DNS answers may still name a service instance after its removal. An empty serviceID means
// any instance of this node. It assumes that other agents have the same TTLs.
func (r *registrar) drainTime(serviceID string) time.Duration {
	cfg := r.node.Config().DNSConfig()
	var longest time.Duration
	for _, i := range r.store.Instances() {
		if serviceID == "" || i.ID == serviceID {
			longest = max(longest, cfg.LongestTTL(i))
		}
	}
	return longest + drainMargin
}

// drainNode removes this node from DNS answers and waits until cached answers have expired. It returns when the drain
// began, which is earlier if an operator has already drained the node.
func (r *registrar) drainNode(ctx context.Context) (since time.Time, err error) {
	if since, err = r.store.Drain("", "leaving"); err != nil {
		return since, err
	}
	left := time.Until(since.Add(r.drainTime("")))
	if left <= 0 {
		return since, nil
	}
	r.log.Info("draining before leaving", "wait", left.Round(time.Millisecond))
	_ = wait.Sleep(ctx, left)
	return since, nil
}

// adoptTimeout limits how long the first sync after an upgrade waits for the current catalog.
const adoptTimeout = 2 * time.Second

// adoptStatuses initializes the checks from the catalog after an upgrade from a release that saved no check state. It
// does so only if the node's serfHealth still passes: then the host was not rebooted, and the programs still run.
func (r *registrar) adoptStatuses(ctx context.Context, current <-chan struct{}) {
	if len(r.store.Checks()) == 0 {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(adoptTimeout):
		return
	case <-current:
	}
	snap, node := r.node.State.Snapshot(), r.node.Config().NodeName
	if health := snap.Check(node, catalog.SerfHealth); health == nil || health.Status != catalog.Passing {
		return
	}
	r.store.Adopt(snap)
	r.syncProbes()
}

// failureTimer measures how long a failed probe takes to appear in the catalog that this agent's DNS reads.
type failureTimer struct {
	node     string
	snapshot func() *state.Snapshot
	observe  func(time.Duration)

	mu      sync.Mutex
	pending map[string]time.Time // by check ID: when the failure was seen
	wake    chan struct{}        // capacity 1
}

func newFailureTimer(node string, snapshot func() *state.Snapshot, observe func(time.Duration)) *failureTimer {
	return &failureTimer{node: node, snapshot: snapshot, observe: observe, pending: map[string]time.Time{}, wake: make(chan struct{}, 1)}
}

// record notes a probe result before it is sent to the catalog.
func (f *failureTimer) record(checkID string, status catalog.Status, seen time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if status != catalog.Critical {
		delete(f.pending, checkID)
		return
	}
	if _, waiting := f.pending[checkID]; waiting {
		return
	}
	if c := f.snapshot().Check(f.node, checkID); c != nil && c.Status == catalog.Critical {
		return // already critical
	}
	f.pending[checkID] = seen
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// run measures until ctx ends.
func (f *failureTimer) run(ctx context.Context) {
	for {
		snap := f.snapshot()
		var changed <-chan struct{}
		if f.collect(snap) > 0 {
			changed = snap.NodeIndex(f.node).Changed
		}
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-changed:
		}
	}
}

// maxFailureWait ends the wait for a failure that never arrives because its check was removed.
const maxFailureWait = time.Minute

// collect measures the pending failures that the snapshot shows, and returns how many are still pending.
func (f *failureTimer) collect(snap *state.Snapshot) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, seen := range f.pending {
		waited := time.Since(seen)
		if c := snap.Check(f.node, id); c != nil && c.Status == catalog.Critical {
			f.observe(waited)
			delete(f.pending, id)
		} else if waited > maxFailureWait {
			delete(f.pending, id)
		}
	}
	return len(f.pending)
}
