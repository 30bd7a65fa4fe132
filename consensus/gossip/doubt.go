package gossip

import (
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// doubtTime is how long a member that is doubted has to answer, with suspicion_mult as it is by default. One that merely
	// restarts is back by then.
	doubtTime = 1100 * time.Millisecond
	// leastDoubt is what is left of that for one that was known to be silent before.
	leastDoubt = 400 * time.Millisecond
	// doubtPause is the time between two pings to it.
	doubtPause = 150 * time.Millisecond
	// witnessTime is how much longer this agent waits if no witness has said anything by then.
	witnessTime = time.Second
	// vigil is how long a member is looked after that does answer: one that is stopping gives up its connections before it ends.
	vigil = 10 * time.Second
	// witnesses is how many others are asked whether they reach it.
	witnesses = 3
)

// doubt is a member that this agent is trying to reach.
type doubt struct {
	reached chan struct{} // by this agent, or by a witness
	denied  chan struct{} // a witness does not reach it either
}

// Doubt has this agent find out at once whether a member lives, because something else than gossip says that it may have died:
// a connection that it held was lost, silent is for how long it had not answered there. Probes come round to each member much later.
func (p *Pool) Doubt(name string, silent time.Duration) { p.doubt(name, silent, vigil) }

// doubt is Doubt. A member that answers is looked after for a while more.
func (p *Pool) doubt(name string, silent, after time.Duration) {
	m, _, known := p.book.find(name)
	if !known || m.Status != Alive || m.Remembered || name == p.cfg.Name {
		return
	}
	d := &doubt{reached: make(chan struct{}, 1), denied: make(chan struct{}, 1)}
	id := rand.Uint64()
	p.doubtsMu.Lock()
	defer p.doubtsMu.Unlock()
	if p.doubted[name] == m.Run { // to tell of its last death may take until after the next one
		return
	}
	if !p.launch(func() {
		for end := time.Now().Add(after); p.lives(m); silent = 0 {
			if p.examine(d, id, m, max(p.doubtTime()-silent, leastDoubt)) {
				p.condemn(m)
				break
			}
			if time.Now().After(end) || wait.Sleep(p.ctx, roundPause) != nil {
				break
			}
		}
		p.doubtsMu.Lock()
		defer p.doubtsMu.Unlock()
		if p.doubted[name] == m.Run {
			delete(p.doubted, name)
		}
		delete(p.doubts, id)
	}) {
		return
	}
	p.doubted[name], p.doubts[id] = m.Run, d
}

// examine pings a member until it answers, or until the time is over. It reports whether the member has failed: this agent
// must not have lost the way to it, or to everybody, so if there are others one of them has to confirm it.
func (p *Pool) examine(d *doubt, id uint64, m Member, within time.Duration) (failed bool) {
	select {
	case <-d.reached: // an answer to an earlier question
	default:
	}
	over := time.NewTimer(within)
	defer over.Stop()
	again := time.NewTicker(doubtPause)
	defer again.Stop()
	asked, confirmed, due := -1, false, false
	for !due || !confirmed && asked != 0 {
		p.launch(func() {
			if p.reaches(m) {
				notify(d.reached)
			}
		})
		p.call(id, m)
		select {
		case <-p.ctx.Done():
			return false
		case <-d.reached:
			return false
		case <-d.denied:
			confirmed = true
		case <-over.C:
			if due {
				return false // nobody says anything: this agent may be the one that is cut off
			}
			due = true
			over.Reset(witnessTime)
		case <-again.C:
		}
		if asked < 0 { // the first ping got no answer
			asked = p.callWitnesses(id, m)
		}
	}
	return true
}

// doubtTime is longer where operators let suspects defend themselves for longer.
func (p *Pool) doubtTime() time.Duration {
	usual := LANTiming()
	if p.cfg.WAN {
		usual = WANTiming()
	}
	return doubtTime * time.Duration(max(p.cfg.Timing.SuspicionMult, usual.SuspicionMult)) / time.Duration(usual.SuspicionMult)
}

// lives reports whether a member is still in the run that was doubted, and alive as far as is known.
func (p *Pool) lives(m Member) bool {
	now, _, known := p.book.find(m.Name)
	return known && now.Status == Alive && now.Run == m.Run
}

// call asks a member whether it lives. Unlike that to a ping, the answer counts however late it comes.
func (p *Pool) call(id uint64, m Member) {
	if list := p.running(); list != nil && m.Level >= ableLevel {
		q := question{ID: id, From: p.cfg.Name, At: p.at, Name: m.Name}
		_ = list.SendBestEffort(node(m), q.encode()) // no answer will come, which is what counts
	}
}

// answers reports whether a member answers a ping soon.
func (p *Pool) answers(m Member, within time.Duration) bool {
	reached := make(chan bool, 1)
	p.launch(func() { reached <- p.reaches(m) })
	late := time.NewTimer(within)
	defer late.Stop()
	select {
	case ok := <-reached:
		return ok
	case <-late.C:
	case <-p.ctx.Done():
	}
	return false
}

// reaches pings a member once.
func (p *Pool) reaches(m Member) bool {
	list := p.running()
	if list == nil {
		return false
	}
	_, err := list.Ping(m.Name, net.UDPAddrFromAddrPort(netip.AddrPortFrom(m.Addr, m.Port)))
	return err == nil
}

// callWitnesses asks some others whether they reach a member, servers first, and returns how many.
func (p *Pool) callWitnesses(id uint64, m Member) (asked int) {
	list := p.running()
	if list == nil {
		return 0
	}
	q := question{ID: id, From: p.cfg.Name, At: p.at, Name: m.Name}
	for _, w := range p.book.able(m.Name) {
		if asked == witnesses {
			break
		}
		if list.SendBestEffort(node(w), q.encode()) == nil {
			asked++
		}
	}
	return asked
}

// testify answers a question of another agent.
func (p *Pool) testify(q question) {
	m, _, known := p.book.find(q.Name)
	reached := q.Name == p.cfg.Name || known && p.reaches(m)
	list := p.running()
	if list == nil {
		return
	}
	asker := Member{Name: q.From, Addr: q.At.Addr(), Port: q.At.Port()}
	if err := list.SendBestEffort(node(asker), testimony{ID: q.ID, Reached: reached}.encode()); err != nil {
		p.report.seldom("testimony", slog.LevelDebug, "cannot check whether a member answers", "member", q.From, "error", err)
	}
}

// hearTestimony passes on what a witness says.
func (p *Pool) hearTestimony(t testimony) {
	p.doubtsMu.Lock()
	d := p.doubts[t.ID]
	p.doubtsMu.Unlock()
	switch {
	case d == nil: // too late
	case t.Reached:
		notify(d.reached)
	default:
		notify(d.denied)
	}
}

// condemn has all agents, those of older versions too, take a member for dead. memberlist takes no such word from others, but
// it does from the member itself. One that lives hears of it and objects, as it would to a suspicion.
func (p *Pool) condemn(m Member) {
	told, known := p.book.told(m.Name)
	if !known || told.Run != m.Run || !p.lives(m) {
		return // it started again meanwhile, or others were faster: to them it would seem alive for a moment
	}
	data, err := told.encode()
	if err == nil {
		err = p.leaveFor(m.Name, netip.AddrPortFrom(m.Addr, m.Port), deceased{&delegate{p}, data}, []string{p.at.String()})
	}
	if err != nil && p.ctx.Err() == nil {
		p.report.seldom("condemn", slog.LevelWarn, "a member does not answer, and others could not be told: they find out later", "member", m.Name, "error", err)
	}
}

// deceased tells of a member what it told itself.
type deceased struct {
	*delegate
	meta []byte
}

// NodeMeta implements memberlist.Delegate.
func (d deceased) NodeMeta(int) []byte { return d.meta }

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // that is known already
	}
}
