package gossip

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
)

// ErrUnknownMember is wrapped by the error of a ForceLeave with an unknown name.
var ErrUnknownMember = errors.New("no such member")

const (
	// departureTimeout limits how long Leave waits for its departure message to be broadcast.
	departureTimeout = time.Second
	// leaveTimeout limits how long Leave then waits for memberlist's own leave.
	leaveTimeout = 3 * time.Second
)

// Leave announces that this agent leaves the pool. Close must follow. Leave returns when some members were told, after
// at most four seconds, or when ctx ends. A second call does nothing.
func (p *Pool) Leave(ctx context.Context) error {
	p.leaveMu.Lock()
	defer p.leaveMu.Unlock()
	p.mu.Lock()
	list, again := p.list, p.leaving
	p.leaving = p.list != nil
	p.mu.Unlock()
	if list == nil {
		return errNotRunning
	}
	if again {
		return nil
	}
	me := p.selfMeta()
	d := departure{Name: p.cfg.Name, ID: me.ID, Run: me.Run}
	p.members.applyDeparture(d)
	if len(p.members.alivePeers()) > 0 {
		advertise := make(chan struct{})
		p.broadcast(d, func() { close(advertise) })
		select { // the departure goes first, so that no member takes the leave for a failure
		case <-advertise:
		case <-time.After(departureTimeout):
		case <-ctx.Done():
		case <-p.ctx.Done():
		}
	}
	timeout := leaveTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = max(min(timeout, time.Until(end)), time.Millisecond) // memberlist takes 0 as no limit
	}
	if ctx.Err() != nil {
		timeout = time.Millisecond
	}
	p.pushSoon()
	if err := list.Leave(timeout); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	return nil
}

// ForceLeave makes all agents treat a failed member as one that left. With prune they also hide it. A live member
// refutes this and stays. The broadcast may still be under way when ForceLeave returns.
func (p *Pool) ForceLeave(name string, prune bool) error {
	if p.running() == nil {
		return errNotRunning
	}
	if name == p.cfg.Name {
		return nil // this agent is alive
	}
	m, run, ok := p.members.find(name)
	if !ok {
		return fmt.Errorf("gossip: force-leave %q: %w", name, ErrUnknownMember)
	}
	d := departure{Name: name, ID: m.ID, Run: run, Prune: prune}
	p.members.applyDeparture(d)
	p.broadcast(d, nil)
	return nil
}

// broadcast queues a departure for a limited number of transmissions. It then calls finished, which may be nil.
func (p *Pool) broadcast(d departure, finished func()) {
	p.queue.QueueBroadcast(&departureBroadcast{name: d.Name, data: d.encode(), finished: finished})
	p.pushSoon()
}

// departureBroadcast is a queued departure. A later one for the same member replaces it.
type departureBroadcast struct {
	name     string
	data     []byte
	finished func()
}

// Name implements memberlist.NamedBroadcast.
func (w *departureBroadcast) Name() string { return w.name }

// Invalidates implements memberlist.Broadcast.
func (w *departureBroadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(*departureBroadcast)
	return ok && o.name == w.name
}

// Message implements memberlist.Broadcast.
func (w *departureBroadcast) Message() []byte { return w.data }

// Finished implements memberlist.Broadcast.
func (w *departureBroadcast) Finished() {
	if w.finished != nil {
		w.finished()
	}
}
