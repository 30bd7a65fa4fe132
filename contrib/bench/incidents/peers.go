package incidents

import (
	"slices"
	"time"
)

// propagation is the time from the result of a probe to the answers of other agents.
const propagation = 40 * ms

// A Policy is a way to check instances, and to make answers of the results.
type Policy func(*Incident) Outcome

// NoCheck always answers with all instances.
func NoCheck(in *Incident) Outcome { return newWorld(in).finish() }

// Consul models a check of Consul with an interval of 10 s. It believes each result.
func Consul(in *Incident) Outcome {
	return counter{interval: 10 * sec, timeout: 10 * sec, fall: 1, rise: 1, delay: propagation}.play(newWorld(in))
}

// HAProxy models HAProxy with its default checks.
func HAProxy(in *Incident) Outcome {
	w := newWorld(in)
	w.roundRobin = true
	return counter{interval: 2 * sec, timeout: 2 * sec, fall: 3, rise: 2}.play(w)
}

// counter is a check that counts results in a row, and waits for an interval after each probe.
type counter struct {
	interval, timeout time.Duration
	fall, rise        int           // results in a row that take an instance out, and bring it back
	delay             time.Duration // from a result to the answers
}

// counted is what a counter knows of one instance.
type counted struct {
	next    time.Duration // when its probe starts or ends
	probing bool
	passes  bool // the running probe
	isOut   bool
	against int // results in a row that contradict isOut
}

func (c counter) play(w *world) Outcome {
	all := make([]*counted, len(w.instances))
	for n := range all {
		all[n] = &counted{next: w.firstProbe(n, c.interval)}
	}

	for {
		i := slices.MinFunc(all, func(a, b *counted) int { return int(a.next - b.next) })
		now := i.next
		if now >= w.window {
			return w.finish()
		}

		i.probing = !i.probing
		if i.probing {
			got, took := w.probe(slices.Index(all, i), now)
			i.passes = got == ok && took < c.timeout
			i.next += min(took, c.timeout)
			continue
		}

		if c.turns(i) {
			w.publish(now+c.delay, func(n int) bool { return !all[n].isOut })
		}
		i.next += c.interval
	}
}

// turns counts the result of a probe, and reports whether that takes the instance out or brings it back.
func (c counter) turns(i *counted) bool {
	if i.passes != i.isOut {
		i.against = 0
		return false
	}

	needed := c.fall
	if i.isOut {
		needed = c.rise
	}

	i.against++
	if i.against < needed {
		return false
	}

	i.isOut = !i.isOut
	i.against = 0
	return true
}

// Oracle knows each fault at once, and leaves out the instances that are worse than the best by a margin. In hindsight,
// it takes the margin that loses least. It does not follow queues, so a real check can beat it.
func Oracle(in *Incident) Outcome {
	best := NoCheck(in)
	for _, margin := range []float64{0.01, 0.45, 0.95} {
		if o := knowing(in, margin); o.Lost < best.Lost {
			best = o
		}
	}
	return best
}

func knowing(in *Incident, margin float64) Outcome {
	var changes []time.Duration
	for _, f := range slices.Concat(in.faults...) {
		changes = append(changes, f.from, f.to)
	}
	slices.Sort(changes)

	w := newWorld(in)
	harms := make([]float64, len(in.faults))
	for _, at := range changes {
		for n, faults := range in.faults {
			harms[n] = harm(faults, at)
		}
		w.publish(at, func(n int) bool { return harms[n] < slices.Min(harms)+margin })
	}
	return w.finish()
}

// harm estimates the share of its requests that an instance fails.
func harm(faults []fault, at time.Duration) (worst float64) {
	for _, f := range faults {
		switch {
		case f.onlyProbes, !f.activeAt(at):
		case f.kind == weak:
			worst = max(worst, 0.5)
		case f.kind == frozen, f.closesPort():
			worst = 1
		default:
			worst = max(worst, f.share)
		}
	}
	return worst
}
