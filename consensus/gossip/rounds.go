package gossip

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// roundPause is the time between two pings of a server to those that it looks after.
	roundPause = 500 * time.Millisecond
	// wardPause bounds the work: with more than 250 members to look after the pause grows by this for each.
	wardPause = 2 * time.Millisecond
)

// rounds pings the members that this server looks after. A broken connection tells sooner of a process that ended, but a process
// that hangs and a host that lost its network keep theirs open. Servers form a ring, in which each looks after the next
// one, or two among five, so that two that die together are both missed. That takes pings only while raft does not hear from them; see
// [book.unheard]. Clients are visited by the server that they follow. Those of older versions do not say whom they follow, so the
// servers share them out.
func (p *Pool) rounds() {
	met := map[string]uint64{} // the last run of each member that was asked for its coordinate
	var raft Contact
	for pause := roundPause; wait.Sleep(p.ctx, pause) == nil; {
		now := time.Now()
		raft = p.signs(raft, now)
		wards := p.book.unheard(raft, now)
		if m, found := p.book.stranger(met); found && p.survey != nil {
			p.launch(func() { p.reaches(m) })
		}
		for _, w := range wards {
			p.visit(w.Member, w.silent)
		}
		pause = max(roundPause, time.Duration(len(wards))*wardPause)
	}
}

// Visit pings a member, and doubts it if there is no answer.
func (p *Pool) Visit(name string) {
	if m, _, known := p.book.find(name); known && m.Status == Alive && !m.Remembered {
		p.visit(m, 0)
	}
}

// visit is Visit of one that was silent before.
func (p *Pool) visit(m Member, silent time.Duration) {
	p.launch(func() {
		if !p.answers(m, doubtPause) {
			p.doubt(m.Name, silent+doubtPause, 0) // the next visit comes soon
		}
	})
}

// wards are the members that this server looks after.
func (b *book) wards() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	var servers, rest []Member
	for _, e := range b.members {
		switch {
		case e.Status != Alive || e.Remembered:
		case e.Server && e.Level >= ableLevel:
			servers = append(servers, e.Member)
		case e.Level < ableLevel:
			rest = append(rest, e.Member)
		}
	}
	byName := func(x, y Member) int { return cmp.Compare(x.Name, y.Name) }
	slices.SortFunc(servers, byName)
	slices.SortFunc(rest, byName)
	own := slices.IndexFunc(servers, func(m Member) bool { return m.Name == b.self })
	if own < 0 {
		return nil
	}
	var wards []Member
	for i := range min(len(servers)-1, max(1, (len(servers)-1)/2)) { // as many as may fail at once
		wards = append(wards, servers[(own+1+i)%len(servers)])
	}
	for i := own; i < len(rest); i += len(servers) {
		wards = append(wards, rest[i])
	}
	return wards
}

// stranger returns a living member whose present run is not in a list, and adds it there. Members learn one another's coordinates from
// pings, and probes would take hours to come round to thousands.
func (b *book) stranger(met map[string]uint64) (Member, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name := range met {
		if b.members[name] == nil {
			delete(met, name)
		}
	}
	for name, e := range b.members {
		if e.alive && !e.Remembered && name != b.self && met[name] != e.Run {
			met[name] = e.Run
			return e.Member, true
		}
	}
	return Member{}, false
}

// able returns the living members that can be asked for others, servers first, without one and this agent.
func (b *book) able(but string) []Member {
	list := slices.DeleteFunc(b.others(), func(m Member) bool {
		return m.Name == but || m.Status != Alive || m.Level < ableLevel
	})
	slices.SortStableFunc(list, func(x, y Member) int { return cmp.Compare(asNumber(y.Server), asNumber(x.Server)) })
	return list
}

// told returns what a member tells of itself.
func (b *book) told(name string) (meta, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, known := b.members[name]
	if !known {
		return meta{}, false
	}
	return e.meta, true
}
