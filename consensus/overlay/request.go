package overlay

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	// maxRequestDelay is the longest that an agent with a stale copy waits for another one to ask.
	maxRequestDelay = 250 * time.Millisecond
	// requestHold is how long an agent keeps asking after its copy is current again. The others return one by one, and
	// would each have to ask in turn.
	requestHold = 5 * time.Second
)

// request decides whether this agent asks all others to announce their committed failures. One request serves all agents
// with a stale copy, and each costs every member some packets. So few may ask, however many lose their servers together.
type request struct {
	active bool
	due    time.Time // when it becomes active unless another agent asks first; zero if it does not wait
	until  time.Time // when an active one ends
}

// update takes whether this agent needs the announcements, and whether another one asks for them.
func (r *request) update(wanted, asked bool, members int, now time.Time) {
	switch {
	case r.active:
	case !wanted || asked:
		r.due = time.Time{}
		return
	case r.due.IsZero():
		r.due = now.Add(requestDelay(members))
	}
	if wanted && !now.Before(r.due) {
		r.due, r.until = time.Time{}, now.Add(requestHold)
	}
	r.active = now.Before(r.until)
}

// requestDelay draws a delay. If all members draw one, about one of them gets 0, and the number of those whose delay is
// over grows exponentially from there. So the first request arrives before most are due.
func requestDelay(members int) time.Duration {
	share := 1 + math.Log(1-rand.Float64())/math.Log(float64(max(members, 2)))
	return time.Duration(max(share, 0) * float64(maxRequestDelay))
}
