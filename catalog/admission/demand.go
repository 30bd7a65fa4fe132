package admission

import "time"

// demand says how badly others want the room that a caller holds.
type demand int

const (
	unwanted demand = iota
	// wanted means that somebody waits for the room, or has just been turned away.
	wanted
	// urgent means that somebody who waits for the room has used up half of their patience.
	urgent
)

// refusalMemory is how long a refusal counts as demand. At some gates nobody waits, so refusals are the only sign of it.
const refusalMemory = time.Second

// demand considers only work that could use the holder's room. That leaves out other callers who have used up their
// own shares, because they would have to wait even at an otherwise empty gate.
func (r *Room) demand() demand {
	g := r.gate
	g.mu.Lock()
	defer g.mu.Unlock()

	now := time.Now()
	found := unwanted
	if now.Sub(g.refusedAt) < refusalMemory {
		found = wanted
	}
	if own := g.shares[r.holder]; own != nil && now.Sub(own.refusedAt) < refusalMemory {
		found = wanted
	}
	if g.waiting == 0 {
		return found
	}

	for who, s := range g.shares {
		if len(s.queue) == 0 {
			continue
		}

		first := s.queue[0]
		if who != r.holder && !g.fitsShare(s, first.size) {
			continue
		}
		if !now.Before(first.urgentAt) {
			return urgent
		}
		found = wanted
	}
	return found
}

// noteRefusal records that work has found no room, and whether the gate or only the caller's share was full.
func (g *Gate) noteRefusal(s *share, size int) {
	if g.fitsShare(s, size) {
		g.refusedAt = time.Now()
	} else {
		s.refusedAt = time.Now()
	}
}
