package admission

import "time"

// A Room is the part of a gate that one piece of work holds. It is not safe for concurrent use.
type Room struct {
	gate   *Gate
	holder Caller
	size   int
	waited time.Duration // in the queue
}

// Shrink gives back all room above size. It is for work that had to reserve the most that it might need.
func (r *Room) Shrink(size int) {
	surplus := r.size - size
	if surplus <= 0 {
		return
	}

	r.size = size
	r.gate.update(r.holder, func(s *share) { r.gate.give(s, -surplus) })
}

// Leave gives back all room.
func (r *Room) Leave() { r.Shrink(0) }
