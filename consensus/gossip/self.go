package gossip

import (
	"errors"
	"log/slog"
	"maps"
	"time"
)

// publishTimeout limits how long publish waits for its broadcast.
const publishTimeout = 2 * time.Second

// selfMeta returns this agent's metadata.
func (p *Pool) selfMeta() meta {
	p.selfMu.Lock()
	defer p.selfMu.Unlock()
	return p.self
}

// SetTags replaces this agent's tags and broadcasts them. If they are too large, it fails and changes nothing. Before
// Start it only stores them.
func (p *Pool) SetTags(tags map[string]string) error {
	tags = maps.Clone(tags)
	return p.publish(func(m *meta) { m.Tags = tags })
}

// publish changes this agent's metadata and broadcasts it.
func (p *Pool) publish(change func(*meta)) error {
	p.publishing.Lock()
	defer p.publishing.Unlock()
	next := p.selfMeta()
	change(&next)
	if _, err := next.encode(); err != nil {
		return err
	}
	p.selfMu.Lock()
	p.self = next
	p.selfMu.Unlock()
	list := p.running()
	if list == nil {
		return nil
	}
	// memberlist silently drops an update that races with one of its refutations, so check that it was applied.
	for tries := 0; tries < 5 && p.ctx.Err() == nil && !p.isLeaving(); tries++ {
		if err := list.UpdateNode(publishTimeout); err != nil {
			p.log.log(slog.LevelDebug, "no other agent has accepted a message yet", "error", err)
		}
		if have, ok := p.members.selfMeta(); ok && have.Run == next.Run && maps.Equal(have.Tags, next.Tags) {
			return nil
		}
	}
	return errors.New("gossip: no other agent accepts messages from this one")
}

// requestRefute asks refuteLoop to refute a departure of this agent. It never blocks.
func (p *Pool) requestRefute(run uint64) {
	select {
	case p.toRefute <- run:
	default: // a refutation is pending; if its run is too low, the departure arrives again
	}
}

// refute raises this agent's run above one that is recorded as ended.
func (p *Pool) refute(run uint64) {
	if p.isLeaving() || run < p.selfMeta().Run {
		return
	}
	p.log.throttled("refute", slog.LevelWarn, "force-leave of this agent ignored: it is running")
	if err := p.publish(func(m *meta) { m.Run = max(m.Run, run) + 1 }); err != nil {
		p.log.throttled("publish", slog.LevelError, "cannot send this agent's state to others", "error", err)
	}
}

func (p *Pool) isLeaving() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leaving
}

// refuteLoop refutes claims that this agent has left, until the pool is closed.
func (p *Pool) refuteLoop() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case run := <-p.toRefute:
			p.refute(run)
		}
	}
}
