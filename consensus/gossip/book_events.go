package gossip

import (
	"cmp"
	"log/slog"
	"net/netip"
	"slices"
	"time"
)

// markAlive records a member that joined, came back or changed its metadata. contested means that its run is recorded
// as ended. The member must then be sent d, so that it leaves or refutes.
func (b *memberTable) markAlive(name string, at netip.AddrPort, m meta) (d departure, contested bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.byName[name]
	if e == nil {
		e = &entry{Member: Member{Name: name}}
		b.byName[name] = e
	} else if e.restarted = e.restarted || name != b.self && m.Run > e.meta.Run; e.ID != m.ID { // another agent took over a free name
		b.log.log(slog.LevelInfo, "member name taken over by another agent", "member", name, "id", e.ID, "new_id", m.ID)
		if b.nameByID[e.ID] == name { // otherwise the ID has another name by now
			delete(b.nameByID, e.ID)
		}
		e.endedRun, e.pruned, e.Status = 0, false, ""
	}
	e.setMeta(at, m)
	e.alive, e.Remembered = true, false
	if e.endedRun < m.Run {
		e.pruned = false
	}
	b.nameByID[m.ID] = name
	b.updateStatus(e, b.now())
	return departure{Name: name, ID: m.ID, Run: e.endedRun, Prune: e.pruned}, e.Status == Leaving && name != b.self
}

// markDead records that memberlist considers a member dead.
func (b *memberTable) markDead(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.byName[name]; e != nil {
		e.alive, e.Remembered = false, false
		b.updateStatus(e, b.now())
	}
}

// isAlive reports whether memberlist considers a member alive.
func (b *memberTable) isAlive(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.byName[name]
	return e != nil && e.alive && !e.Remembered
}

// applyDeparture records that a member's run has ended. It reports whether that was new.
func (b *memberTable) applyDeparture(d departure) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.byName[d.Name]
	if e == nil || e.ID != d.ID || d.Run < e.meta.Run {
		return false // it is about an unknown member, another agent, or an earlier run
	}
	return b.endRun(e, d.Run, d.Prune, b.now())
}

// endRun records that all runs up to run have ended. It reports whether that was new.
func (b *memberTable) endRun(e *entry, run uint64, prune bool, since time.Time) bool {
	if e.endedRun >= run && (e.pruned || !prune) {
		return false
	}
	e.endedRun, e.pruned = max(e.endedRun, run), e.pruned || prune
	b.updateStatus(e, since)
	return true
}

// merge applies another agent's tombstones. What memberlist knows takes precedence. It returns the departures of live
// members, which must be sent to them.
func (b *memberTable) merge(records []tombstone) (contested []departure) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range records {
		if !r.Addr.IsValid() || r.Addr.Addr().Zone() != "" || checkMemberName(r.Name) != nil || r.Age >= b.retention.duration(r.Left) {
			continue
		}
		if e := b.byName[r.Name]; e == nil {
			b.replace(&entry{Member: Member{Name: r.Name}}, r)
		} else if b.applyTombstone(e, r) {
			contested = append(contested, departure{Name: e.Name, ID: e.ID, Run: r.Meta.Run, Prune: r.Pruned})
		}
	}
	return contested
}

// applyTombstone merges a tombstone into an entry. It reports whether the tombstone ends the run of a live member.
func (b *memberTable) applyTombstone(e *entry, r tombstone) (contested bool) {
	heard := e.alive && !e.Remembered
	switch {
	case r.Meta.Run < e.meta.Run:
		return false // it is about an earlier run
	case heard && (e.ID != r.Meta.ID || !r.Left):
		return false // the holder of the name is alive
	case heard:
		if e.Name == b.self {
			return true
		}
		b.endRun(e, r.Meta.Run, r.Pruned, b.now())
		return e.Status == Leaving
	case e.ID != r.Meta.ID, r.Meta.Run > e.meta.Run, e.Remembered:
		b.replace(e, r)
	case r.Left:
		b.endRun(e, r.Meta.Run, r.Pruned, b.since(r))
	}
	return false
}

// replace overwrites the entry of a member that is not alive with a tombstone.
func (b *memberTable) replace(e *entry, r tombstone) {
	e.setMeta(r.Addr, r.Meta)
	e.alive, e.Remembered = false, false
	e.endedRun, e.pruned = 0, r.Pruned
	if r.Left {
		e.endedRun = r.Meta.Run
	}
	b.byName[e.Name] = e
	b.updateStatus(e, b.since(r))
}

func (b *memberTable) since(r tombstone) time.Time { return b.now().Add(-r.Age) }

// tombstones returns the failed and departed members, newest first, up to maxTombstones.
func (b *memberTable) tombstones() []tombstone {
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []tombstone
	for _, e := range b.byName {
		if e.alive {
			continue
		}
		list = append(list, tombstone{
			Name: e.Name, Addr: netip.AddrPortFrom(e.Addr, e.Port), Meta: e.meta,
			Left: e.Status == Left, Pruned: e.pruned, Age: b.now().Sub(e.Since),
		})
	}
	slices.SortFunc(list, func(x, y tombstone) int { return cmp.Compare(x.Age, y.Age) })
	return list[:min(len(list), maxTombstones)]
}
