package consensus

import (
	"context"
	"time"

	"muster/catalog/beat"

	"github.com/hashicorp/raft"
)

// statusInterval is how often metrics follow raft, and a leader is looked at that
// could not be established at once.
const statusInterval = time.Second

// run looks after raft until Close, and pauses it whenever the disk has no room.
func (r *Replica) run(m *raft.Raft) {
	for m != nil {
		r.watch(m)
		if r.paused() == nil {
			break
		}
		m = r.sitOut(m)
	}
	if r.Err() != nil {
		r.halt()
		r.announce(false)
		r.measure(r.raft.Load())
	}
}

// watch follows leadership and failure until Close, or until raft has to pause.
func (r *Replica) watch(m *raft.Raft) {
	tick := beat.NewTicker(statusInterval)
	defer tick.Stop()
	r.silence.Reset(r.cfg.HeartbeatTimeout)
	defer r.silence.Stop()
	for {
		select {
		case leading := <-m.LeaderCh():
			r.silence.Reset(r.cfg.HeartbeatTimeout)
			// The channel holds the latest change only; after a quick loss and gain
			// it is true twice, and the term tells that the barrier is due again.
			if !leading {
				r.resign(m)
			}
			r.follow(m)
		case <-r.leaders:
			r.cfg.Metrics.LeaderChanged()
		case <-r.turned: // the disk stalled or came back
			if r.paused() != nil {
				return
			}
			r.follow(m)
		case <-r.progress:
			r.catchUp(m)
			r.compare(m)
			continue
		case <-r.silence.C:
			r.silence.Reset(r.attend(m))
			continue
		case <-tick.C:
			tick.Again()
			r.silence.Reset(r.attend(m)) // turns may have changed
			r.watchDisk(m)
			r.regain(m)
			r.catchUp(m)
			r.follow(m)
		case <-r.failed:
			return
		case <-r.stop:
			return
		}
		r.measure(m)
	}
}

// follow has this replica serve as the leader once raft made it that, and stop when it is not any more.
func (r *Replica) follow(m *raft.Raft) {
	fresh := m.State() == raft.Leader && !r.leads(m) && r.establish(m)
	r.look()
	r.announce(r.leads(m))
	if fresh {
		r.readdress(m)
	}
}

// establish makes a fresh leader fit to serve: everything of earlier terms is
// applied before anybody is told. It may fail; the next event or tick tries again, if it should.
func (r *Replica) establish(m *raft.Raft) bool {
	term, stalls := m.CurrentTerm(), r.watchdog.stalls.Load()
	if err := r.await(context.Background(), func(m *raft.Raft) error { return m.Barrier(0).Error() }); err != nil {
		r.log.Debug("leadership not established", "term", term, "error", err)
		return false
	}
	// Raft answers barriers also behind an fsm that has halted.
	if r.Err() != nil || m.State() != raft.Leader || m.CurrentTerm() != term {
		return false
	}
	r.led.Store(term)
	if r.watchdog.stalls.Load() != stalls {
		r.led.Store(0) // see withdraw
		return false
	}
	r.ready.Store(true)
	return true
}

// withdraw breaks off contact with the other members while the disk does not answer,
// and takes it up again when it does. A leader must then be established anew: another
// may have led meanwhile, and raft has yet to look at its lease.
func (r *Replica) withdraw(stalled bool) {
	if stalled {
		if m := r.raft.Load(); m != nil {
			r.resign(m)
		}
		r.stream.cut()
	} else {
		r.stream.mend()
	}
	switch {
	case r.paused() != nil: // the disk answered: that it is full
	case stalled:
		r.log.Error("disk does not answer: this server withdraws from the cluster until it does", "dir", r.cfg.Dir, "limit", r.watchdog.limit())
	default:
		r.log.Warn("disk answers again: this server rejoins the cluster")
	}
	r.cfg.Metrics.DiskStalled(stalled && r.paused() == nil)
	r.look()
	select {
	case r.turned <- struct{}{}:
	default:
	}
}

// readdress tells the cluster where this member is now, if that has changed
// since it was added. A member that leads alone must do it, nobody else can.
func (r *Replica) readdress(m *raft.Raft) {
	for _, s := range m.GetConfiguration().Configuration().Servers {
		if s.ID != raft.ServerID(r.cfg.ID) || s.Address == raft.ServerAddress(r.cfg.Address) {
			continue
		}
		err := r.await(context.Background(), func(m *raft.Raft) error {
			return m.AddVoter(s.ID, raft.ServerAddress(r.cfg.Address), 0, 0).Error()
		})
		if err != nil {
			r.log.Warn("own address not updated in the raft configuration", "old", s.Address, "new", r.cfg.Address, "error", err)
		}
	}
}

// leads reports whether this replica leads in the current term, has applied all earlier
// ones, and is neither handing over nor cut off by its own disk.
func (r *Replica) leads(m *raft.Raft) bool {
	return m.State() == raft.Leader && r.led.Load() == m.CurrentTerm() && r.handing.Load() == 0 &&
		!r.watchdog.isStalled() && r.Err() == nil
}

// serves reports whether this replica leads a term with a server as its follower. Raft
// may have elected it before Start gets to know of it.
func (r *Replica) serves(term uint64, follower raft.ServerID) bool {
	m := r.raft.Load()
	if m == nil || m.State() != raft.Leader || m.CurrentTerm() != term {
		return false
	}
	for _, s := range m.GetConfiguration().Configuration().Servers {
		if s.ID == follower {
			return true
		}
	}
	return false
}

// announce offers the latest leadership on the channel of Leading. It never
// blocks: it alone sends, so that after taking back what nobody took there is room.
// watch calls it, and Close when watch has ended.
func (r *Replica) announce(leading bool) {
	if r.said == leading {
		return
	}
	r.said = leading
	select {
	case <-r.leading:
	default:
	}
	r.leading <- leading
	if leading {
		r.log.Info("leadership gained", "term", r.led.Load())
	} else {
		r.log.Info("leadership ended")
	}
}

// Leading tells of leadership gained (everything committed before is applied) and
// lost, always the latest news: what a slow reader missed in between is gone. It is
// for one reader, is silent until leadership is first gained, and never closed.
func (r *Replica) Leading() <-chan bool { return r.leading }

// IsLeader reports whether this replica leads and serves default reads.
func (r *Replica) IsLeader() bool {
	m := r.raft.Load()
	return m != nil && r.leads(m)
}
