package agent

import (
	"context"
	"time"

	"muster/catalog"
)

// registrar is the store with probes that follow it at once: a check that
// was just registered can be reported on as soon as the call returns.
type registrar struct {
	store
	agent *Agent
}

// store is what registrar hands on unchanged.
type store interface {
	Checks() []*catalog.Check
	Changed() <-chan struct{}
}

// Instances implements httpapi.Registrations. Tags that others may change are those of the catalog.
func (r registrar) Instances() []*catalog.Instance {
	all := r.agent.store.Instances()
	snap := r.agent.state.Snapshot()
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
func (r registrar) Register(def catalog.ServiceDefinition, replaceChecks bool) error {
	if err := r.agent.store.Register(def, replaceChecks); err != nil {
		return err
	}
	r.agent.watchProbes()
	def = def.Normalize()
	r.agent.runner.Registered(def.ID)
	for _, c := range def.Checks {
		r.agent.runner.RestartTTL(c.ID)
	}
	r.agent.awaitService(def.ID)
	return nil
}

// RegisterCheck implements httpapi.Registrations.
func (r registrar) RegisterCheck(def catalog.CheckDefinition) error {
	err := r.agent.store.RegisterCheck(def)
	r.agent.watchProbes()
	if err == nil {
		id := def.Normalize().ID
		r.agent.runner.RestartTTL(id)
		r.agent.awaitCheck(id)
	}
	return err
}

// Deregister implements httpapi.Registrations.
func (r registrar) Deregister(serviceID string) error {
	err := r.agent.store.Deregister(serviceID)
	r.agent.watchProbes()
	if err == nil {
		r.agent.awaitService(serviceID)
	}
	return err
}

// DeregisterCheck implements httpapi.Registrations.
func (r registrar) DeregisterCheck(checkID string) error {
	err := r.agent.store.DeregisterCheck(checkID)
	r.agent.watchProbes()
	if err == nil {
		r.agent.awaitCheck(checkID)
	}
	return err
}

// UpdateTTL implements httpapi.Registrations.
func (r registrar) UpdateTTL(checkID string, status catalog.Status, output string) error {
	err := r.agent.runner.Update(checkID, status, output)
	if err == nil {
		r.agent.awaitCheck(checkID)
	}
	return err
}

// SetMaintenance implements httpapi.Registrations.
func (r registrar) SetMaintenance(serviceID string, on bool, reason string, lasts time.Duration) error {
	err := r.agent.store.SetMaintenance(serviceID, on, reason, lasts)
	if err == nil {
		r.agent.awaitService(serviceID)
	}
	return err
}

// Drain implements httpapi.Registrations.
func (r registrar) Drain(serviceID, reason string) (time.Duration, error) {
	if _, err := r.agent.store.Drain(serviceID, reason); err != nil {
		return 0, err
	}
	r.agent.awaitService(serviceID)
	return r.agent.drainTime(serviceID), nil
}

// Standing implements httpapi.Registrations.
func (r registrar) Standing(checkID string) (catalog.CheckState, bool) {
	s, ok := r.agent.store.Standing(checkID)
	s.Listener = r.agent.runner.Listener(checkID)
	return s, ok
}

// Observed implements httpapi.Registrations.
func (r registrar) Observed(node, checkID string) (catalog.CheckState, bool) {
	c := r.agent.state.Snapshot().Check(node, checkID)
	if c == nil {
		return catalog.CheckState{}, false
	}
	return r.agent.observer.Standing(c)
}

// Next implements httpapi.Registrations.
func (r registrar) Next(checkID string) time.Time { return r.agent.runner.Next(checkID) }

// watchProbes has the runner watch what the store defines now.
func (a *Agent) watchProbes() {
	a.watching.Lock()
	defer a.watching.Unlock()
	defs := a.store.Definitions()
	last := make(map[string]catalog.Status, len(defs))
	for _, c := range a.store.Checks() {
		last[c.ID] = c.Status
	}
	a.runner.Reconcile(defs, last)
}

// followEvery is the least time between two looks of followStore: the store also
// changes with every probe that has something new to say.
const followEvery = 100 * time.Millisecond

// followStore keeps the runner in line with changes that no call of this file made, such as reaping.
func (a *Agent) followStore(ctx context.Context) {
	for {
		changed := a.store.Changed()
		a.watchProbes()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(followEvery):
		}
	}
}

// report takes a probe's verdict to the store.
func (a *Agent) report(checkID string, status catalog.Status, output string, seen time.Time) error {
	a.witness.saw(checkID, status, seen)
	if a.config().DiscardCheckOutput {
		output = ""
	}
	return a.store.Report(checkID, status, output, seen)
}
