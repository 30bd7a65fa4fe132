package incidents

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// backlog is the most work that waits at an instance. Further connections get no reply.
	backlog = 10 * sec
	// roundTrip is the least time of any reply.
	roundTrip = ms
)

// reply is what a request or a probe gets.
type reply int

const (
	ok reply = iota
	unavailable
	reset
	refused
	silence
)

// instance is one program of the service. It serves its queue in order, and its faults follow a plan. So the fate of a
// request is known when it arrives, and the model needs no goroutine.
type instance struct {
	*Incident
	faults    []fault
	freeAt    []time.Duration // of each worker
	probeLuck *rand.Rand
}

func newInstance(in *Incident, n int) *instance {
	return &instance{
		Incident: in, faults: in.faults[n],
		freeAt:    slices.Repeat([]time.Duration{start}, in.workers),
		probeLuck: random(in.seed, probeStream, n),
	}
}

// job is a request or a probe on its way through an instance.
type job struct {
	at, work time.Duration
	luck     float64
	isProbe  bool

	reply reply
	delay time.Duration // that faults add
}

// serve returns the reply to a job, and when that arrives.
func (i *instance) serve(j job) (reply, time.Duration) {
	j = i.withFaults(j)
	if j.reply == refused {
		return refused, j.at + roundTrip
	}

	begins := i.finish(j.at, 0)
	worker := i.workerFor(j)
	if worker != nil {
		switch waits := *worker - begins; {
		case i.server == sheds && waits > i.shedAfter:
			return unavailable, begins + roundTrip
		case waits > backlog:
			return silence, never
		}
		begins = max(begins, *worker)
	}

	if i.server != bypasses { // a delay occupies the worker
		j.work += j.delay
		j.delay = 0
	}

	done := i.finish(begins, j.work)
	if crash, found := i.crashBetween(j.at, done); found {
		done = crash
		j.reply = reset
		j.delay = 0
	}

	cancelled := i.cancels && begins-j.at > i.timeout
	if worker != nil && !j.isProbe && !cancelled {
		*worker = done
	}
	return j.reply, done + j.delay + roundTrip
}

// withFaults applies the faults that are active when a job arrives.
func (i *instance) withFaults(j job) job {
	for n := range i.faults {
		f := &i.faults[n]
		if !f.activeAt(j.at) || (f.onlyProbes && !j.isProbe) {
			continue
		}

		switch f.kind {
		case closed, crashed:
			j.reply = refused
			return j
		case weak:
			j.work = scale(j.work, f.factor)
		case failures, resets, delays:
			j = j.meet(f)
		}
	}
	return j
}

// meet applies a fault that hits a share of the jobs. What is left of the job's random number serves the next fault.
func (j job) meet(f *fault) job {
	if j.luck >= f.share {
		j.luck = (j.luck - f.share) / (1 - f.share)
		return j
	}

	j.luck /= f.share
	j.delay += f.delay
	switch f.kind {
	case failures:
		j.reply = unavailable
		j.work = 0
	case resets:
		j.reply = reset
		j.work = 0
	}
	return j
}

// workerFor returns the time of the worker that is free first, or nil if the job needs none.
func (i *instance) workerFor(j job) *time.Duration {
	needsPool := !j.isProbe && j.reply == ok
	if i.workers == 0 || (i.server == bypasses && !needsPool) {
		return nil
	}
	return &i.freeAt[slices.Index(i.freeAt, slices.Min(i.freeAt))]
}

// finish returns when some work ends, given the times in which the instance is frozen.
func (i *instance) finish(begins, work time.Duration) time.Duration {
	end := begins + work
	for n := range i.faults {
		if f := &i.faults[n]; f.kind == frozen && f.to > begins && f.from <= end {
			end += f.to - max(f.from, begins)
		}
	}
	return end
}

func (i *instance) crashBetween(from, to time.Duration) (at time.Duration, found bool) {
	for n := range i.faults {
		if f := &i.faults[n]; f.kind == crashed && from < f.from && f.from < to {
			return f.from, true
		}
	}
	return 0, false
}

// socketAt identifies the listening socket. It is 0 while the port is closed, and another one after each restart.
func (i *instance) socketAt(at time.Duration) uint64 {
	socket := uint64(1)
	for n := range i.faults {
		switch f := &i.faults[n]; {
		case f.closesPort() && f.activeAt(at):
			return 0
		case f.closesPort() && f.to <= at:
			socket++
		}
	}
	return socket
}
