package server

import (
	"cmp"
	"runtime"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/owndelay"
	"muster/dns"
	"muster/dns/resolve"
	"muster/metrics"
)

// missTime is how long misses may keep a processor before others get it. A full batch of hits takes about as long.
const missTime = 500 * time.Microsecond

// newCache returns the cache of one of several workers.
func newCache(h *dns.Handler, udp bool, workers int) *dns.Cache {
	c := h.NewCache(udp, workers)
	c.LimitBuilding(missTime)
	return c
}

// missQueues has a queue for each lane. They share nothing, so a full one holds no other up.
type missQueues [dns.Lanes]*missQueue

func newMissQueues(l resolve.Limits, own *owndelay.Meter) (queues missQueues) {
	for lane := range queues {
		queues[lane] = newMissQueue(l, own)
	}
	return queues
}

// enter returns a place in the queue of the query's lane. It never blocks. If that is full, the place has no slot.
func (queues *missQueues) enter(of dns.Miss) *miss {
	m := &miss{Miss: of, queue: queues[of.Lane]}
	select {
	case m.queue.slots <- struct{}{}:
		m.hasSlot = true
	default:
	}
	return m
}

// missQueue limits the memory and the CPU time of one lane. A query first takes a slot, and then waits for a turn.
type missQueue struct {
	slots   chan struct{}      // one token per query on the slow path
	turns   chan time.Duration // the free turns, each with the time that it was used since it last yielded
	maxWait time.Duration      // for a turn in a long queue
	own     *owndelay.Meter
}

func newMissQueue(l resolve.Limits, own *owndelay.Meter) *missQueue {
	turns := cmp.Or(l.Resolving, max(1, runtime.GOMAXPROCS(0)/2)) // the other half is for cache hits and probes
	q := &missQueue{
		slots: make(chan struct{}, l.InFlight), turns: make(chan time.Duration, turns), maxWait: l.Queued, own: own,
	}
	for range turns {
		q.turns <- 0
	}
	return q
}

const (
	// A queue is long when more than one in longShare of its slots are taken.
	longShare = 32
	// In a short queue, a query may wait shortFactor times as long. Its client has asked again by then.
	shortFactor = 10
)

// patience returns how long a query that arrives now may wait for a turn.
//
// SERVFAIL helps only against a flood, in which all answers would come too late. A short queue is slow because one
// thread has lost its processor. A resolver would wait seconds for the answer, but it passes SERVFAIL on at once.
func (q *missQueue) patience() time.Duration {
	if len(q.slots) > cap(q.slots)/longShare {
		return q.maxWait
	}
	return shortFactor * q.maxWait
}

// miss is one query's place in a missQueue.
type miss struct {
	dns.Miss
	queue   *missQueue
	hasSlot bool
	hasTurn atomic.Bool
	since   time.Time // the start of its turn, less the time that the turn was used before
}

// awaitTurn reports whether the query got a turn in time.
func (m *miss) awaitTurn() bool {
	var used time.Duration
	select {
	case used = <-m.queue.turns: // the usual case needs no timer
	default:
		late := make(chan struct{})
		stop := m.queue.own.AfterFunc(m.queue.patience(), func() { close(late) })
		defer stop()

		select {
		case used = <-m.queue.turns:
		case <-late:
			return false
		}
	}
	if used > missTime {
		// The scheduler would run one miss after the other for 10 ms, while the sockets overflow.
		runtime.Gosched()
		used = 0
	}
	m.since = time.Now().Add(-used)
	m.hasTurn.Store(true)
	return true
}

// End implements dns.Turn.
func (m *miss) End() {
	if m.hasTurn.Swap(false) {
		m.queue.turns <- time.Since(m.since)
	}
}

// leave gives back the turn and the slot. It is idempotent.
func (m *miss) leave() {
	m.End()
	if m.hasSlot {
		m.hasSlot = false
		<-m.queue.slots
	}
}

// serveMiss answers a query on the slow path, or sheds it. It waits only if the query has a slot.
func (s *Server) serveMiss(m *miss, w dns.ResponseWriter, query []byte) {
	defer m.leave()
	switch {
	case !m.hasSlot:
		s.Shed(w, query, metrics.ShedFull)
	case !m.awaitTurn():
		s.Shed(w, query, metrics.ShedLate)
	default:
		ctx := dns.WithMiss(s.ctx, m.Miss)
		s.ServeWire(dns.WithTurn(ctx, m), w, query)
	}
}
