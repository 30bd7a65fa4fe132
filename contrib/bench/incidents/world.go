package incidents

import (
	"slices"
	"time"
)

// Outcome is what one policy makes of one incident.
type Outcome struct {
	Requests, Lost int

	// Only muster counts these.
	StatusChanges int // changes of ?passing
	Confirmed     int // failures that end sessions

	// These are about the first instance, which most incidents affect.
	InDNS    time.Duration // for how long it is in the answer
	FirstOut time.Duration // when it first leaves the answer, if ever
}

// Percent returns the share of the requests that callers lose.
func (o Outcome) Percent() float64 { return 100 * float64(o.Lost) / float64(o.Requests) }

// world is one run of an incident. A policy probes the instances, and publishes its answers. It must do both in the
// order of time.
type world struct {
	*Incident
	instances []*instance
	outcome   Outcome

	roundRobin bool // callers take the addresses in turn, and not at random
	turn       int

	answer   answer
	pending  []answer // not yet known to callers, oldest first
	unplayed []request
}

// answer is the instances that callers get from a time on.
type answer struct {
	from      time.Duration
	instances []int
}

func (a answer) hasFirst() bool { return slices.Contains(a.instances, 0) }

func newWorld(in *Incident) *world {
	w := &world{Incident: in, unplayed: in.requests, answer: answer{from: start}}
	w.outcome.FirstOut = never
	for n := range in.faults {
		w.instances = append(w.instances, newInstance(in, n))
		w.answer.instances = append(w.answer.instances, n)
	}
	return w
}

// publish gives callers the instances for which isIn is true.
func (w *world) publish(from time.Duration, isIn func(instance int) bool) {
	a := answer{from: from}
	for n := range w.instances {
		if isIn(n) {
			a.instances = append(a.instances, n)
		}
	}
	w.pending = append(w.pending, a)
}

// probe returns the reply to a probe, and how long it takes.
func (w *world) probe(n int, at time.Duration) (reply, time.Duration) {
	w.advance(at)

	i := w.instances[n]
	got, done := i.serve(job{at: at, luck: i.probeLuck.Float64(), isProbe: true})
	return got, done - at
}

// finish plays the rest of the incident.
func (w *world) finish() Outcome {
	w.advance(w.window)
	w.useAnswer(answer{from: w.window, instances: w.answer.instances})
	return w.outcome
}

// advance plays all requests and answers before a time.
func (w *world) advance(to time.Duration) {
	to = min(to, w.window)
	for len(w.pending) > 0 && w.pending[0].from < to {
		w.callUntil(w.pending[0].from)
		w.useAnswer(w.pending[0])
		w.pending = w.pending[1:]
	}
	w.callUntil(to)
}

func (w *world) useAnswer(next answer) {
	was := w.answer
	w.answer = next
	if next.from < 0 {
		return
	}

	since := max(was.from, 0)
	if was.hasFirst() {
		w.outcome.InDNS += next.from - since
	} else {
		w.outcome.FirstOut = min(w.outcome.FirstOut, since)
	}
}

func (w *world) callUntil(to time.Duration) {
	for len(w.unplayed) > 0 && w.unplayed[0].at < to {
		r := &w.unplayed[0]
		w.unplayed = w.unplayed[1:]

		served := w.call(r)
		if r.at < 0 { // it only fills the queues
			continue
		}

		w.outcome.Requests++
		if !served {
			w.outcome.Lost++
		}
	}
}

// call reports whether a request succeeds in time.
func (w *world) call(r *request) bool {
	addresses := w.answer.instances
	n := len(addresses)
	if n == 0 {
		return false
	}

	place := float64(r.pick) * float64(n)
	first := int(place)
	if w.roundRobin {
		w.turn++
		first = w.turn % n
	}

	j := job{at: r.at, work: r.work, luck: float64(r.luck)}
	got, done := w.instances[addresses[first]].serve(j)

	// The rest of the random number decides with which of the other addresses a caller goes on.
	skip := int((place - float64(int(place))) * float64(n-1))
	for tried := 0; w.triesNext && got == refused && tried < n-1; tried++ {
		other := first + 1 + (skip+tried)%(n-1)
		got, done = w.instances[addresses[other%n]].serve(j)
	}

	return got == ok && done-r.at <= w.timeout
}
