// Package admission keeps one program from using up an agent: it bounds the work in flight, the rate of requests and the
// stored data, and knows who the heaviest callers are. DESIGN.md explains it.
package admission

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// Caller is who shares a gate with others. Programs on one host that use the same token are one caller.
type Caller struct{ Accessor, Address, Agent string }

// CallerOf returns the caller of an author, which may be nil.
func CallerOf(a *command.Author) Caller {
	if a == nil {
		return Caller{}
	}
	return Caller{a.Accessor, a.Address, a.Agent}
}

// A Gate bounds the total size of the work in flight. When it is full, the caller that holds the least goes next.
// Set its fields before the first use.
type Gate struct {
	// Work names what passes, for errors.
	Work string
	Size int
	// PerCaller is the most that one caller holds, even if nobody else waits. Zero means Size.
	PerCaller int
	// MaxWaiting bounds the size of the waiting work, where that is in memory already. Zero means no bound.
	MaxWaiting int

	mu            sync.Mutex
	used, waiting int
	arrivals      uint64
	refusedAt     time.Time // when work was last turned away because the gate was full
	shares        map[Caller]*share
}

// Gates are equal gates by name, so that work at one cannot delay the others. Names must be few.
type Gates struct {
	new    func() *Gate
	byName sync.Map
}

// Of returns the gate with a name.
func (g *Gates) Of(name string) *Gate {
	gate, _ := g.byName.LoadOrStore(name, g.new())
	return gate.(*Gate)
}

// share is what one caller holds and waits for.
type share struct {
	held      int
	queue     []*waiter
	refusedAt time.Time // when work was last turned away because this share was used up
}

type waiter struct {
	size     int
	arrival  uint64
	urgentAt time.Time // when half of its patience is used up
	admitted chan struct{}
}

// Enter waits at most patience until there is room. Work above a caller's share counts as that share, so one large request
// still passes. The error is Busy, or the cause of ctx. Otherwise the caller must call leave once.
func (g *Gate) Enter(ctx context.Context, who Caller, size int, patience time.Duration) (leave func(), err error) {
	room, err := g.Reserve(ctx, who, size, patience)
	if err != nil {
		return nil, err
	}
	return room.Leave, nil
}

// Reserve is like Enter, for work that may turn out to be smaller.
func (g *Gate) Reserve(ctx context.Context, who Caller, size int, patience time.Duration) (*Room, error) {
	size = max(min(size, g.perCaller()), 1)
	room := &Room{gate: g, holder: who, size: size}

	var w *waiter
	var err error
	g.update(who, func(s *share) {
		switch {
		case g.waiting == 0 && g.used+size <= g.Size && g.fitsShare(s, size):
			g.give(s, size)
		case g.MaxWaiting > 0 && g.waiting+size > g.MaxWaiting && len(s.queue) > 0:
			err = g.busy()
		default:
			g.arrivals++
			w = &waiter{size: size, arrival: g.arrivals, urgentAt: time.Now().Add(patience / 2), admitted: make(chan struct{})}
			s.queue, g.waiting = append(s.queue, w), g.waiting+size
		}
	})
	if w != nil {
		began := time.Now()
		err = g.await(ctx, who, w, patience)
		room.waited = time.Since(began)
	}
	if err != nil {
		return nil, err
	}
	return room, nil
}

func (g *Gate) await(ctx context.Context, who Caller, w *waiter, patience time.Duration) (err error) {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	select {
	case <-w.admitted:
		return nil
	case <-timeout.C:
		err = g.busy()
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	g.update(who, func(s *share) {
		if at := slices.Index(s.queue, w); at >= 0 {
			s.queue, g.waiting = slices.Delete(s.queue, at, at+1), g.waiting-w.size
			g.noteRefusal(s, w.size)
		} else { // it was admitted meanwhile
			err = nil
		}
	})
	return err
}

func (g *Gate) perCaller() int { return cmp.Or(g.PerCaller, g.Size) }

func (g *Gate) fitsShare(s *share, size int) bool { return s.held+size <= g.perCaller() }

func (g *Gate) give(s *share, size int) { s.held, g.used = s.held+size, g.used+size }

func (g *Gate) busy() error { return busy("too many " + g.Work + " are under way") }

func busy(why string) error {
	return catalog.Errorf(catalog.Busy, "%s, and nothing was written: try again. `muster doctor` names the heaviest callers", why)
}

// update changes a caller's share, and then admits what fits.
func (g *Gate) update(who Caller, change func(*share)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.shares[who]
	if s == nil {
		if g.shares == nil {
			g.shares = map[Caller]*share{}
		}
		s = &share{}
		g.shares[who] = s
	}
	change(s)
	// Smaller work does not overtake the next in line, which would then starve.
	for next := g.next(); next != nil && g.used+next.queue[0].size <= g.Size; next = g.next() {
		w := next.queue[0]
		next.queue, g.waiting = next.queue[1:], g.waiting-w.size
		g.give(next, w.size)
		close(w.admitted)
	}
	if s.held == 0 && len(s.queue) == 0 {
		delete(g.shares, who)
	}
}

// next returns the share whose turn it is, or nil.
func (g *Gate) next() (best *share) {
	if g.waiting == 0 {
		return nil
	}
	for _, s := range g.shares {
		if len(s.queue) == 0 || !g.fitsShare(s, s.queue[0].size) {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(s.held, best.held), cmp.Compare(s.queue[0].arrival, best.queue[0].arrival)) < 0 {
			best = s
		}
	}
	return best
}
