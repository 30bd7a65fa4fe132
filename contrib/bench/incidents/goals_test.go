package incidents

import (
	"testing"
	"time"
)

// goal is one plain incident, and the limit for a figure of the default check in it.
type goal struct {
	name     string
	incident func(seed uint64) *Incident
	figure   func(*Incident, Outcome) float64
	atMost   float64
}

var goals = []goal{
	{"errors: seconds until out", ofThree(1, fault{kind: failures, share: 1}, 5*sec), secondsUntilOut, 0.7},
	{"a hang: seconds until out", ofThree(1, fault{kind: frozen}, 15*sec), secondsUntilOut, 2},
	{"a hang beside a flaky instance: seconds in DNS", hangBesideFlaky, secondsInDNS, 3},
	{"one of three fails half of its requests: lost of 900", ofThree(1, fault{kind: failures, share: 0.5}, 90*sec), lost, 30},
	{"one resets half of its connections: percent in DNS", ofThree(1, fault{kind: resets, share: 0.5}, 90*sec), percentInDNS, 20},
	{"the same: failures that end sessions, in five minutes", ofThree(1, fault{kind: resets, share: 0.5}, 300*sec), confirmed, 2},
	noisyResets,
	{"a pair sheds load with 503: lost, against no check", sheddingPair, againstNoCheck, 1.25},
	{"a new version whose /health takes 2 s: seconds out of DNS", slowerVersion, secondsOut, 45},
	{"one of three takes 5 s, also after a restart: seconds in DNS", slowDespiteRestart, secondsInDNS, 3},
	{"a pair takes 2 s, and one is restarted: its partner's seconds out of DNS", slowPairWithRestart, secondsOut, 1},
}

var noisyResets = goal{
	"5 % of probes are reset: changes of ?passing in five minutes",
	ofThree(3, fault{kind: resets, share: 0.05, onlyProbes: true}, 300*sec), statusChanges, 15,
}

func TestGoals(t *testing.T) {
	takesSeconds(t)

	for _, g := range goals {
		if got := g.mean(t, 0, 12, Muster{}.Play); got > g.atMost {
			t.Errorf("%s: %.2f, want at most %v", g.name, got, g.atMost)
		}
	}
}

func lost(_ *Incident, o Outcome) float64          { return float64(o.Lost) }
func confirmed(_ *Incident, o Outcome) float64     { return float64(o.Confirmed) }
func statusChanges(_ *Incident, o Outcome) float64 { return float64(o.StatusChanges) }
func secondsInDNS(_ *Incident, o Outcome) float64  { return o.InDNS.Seconds() }
func percentInDNS(in *Incident, o Outcome) float64 {
	return 100 * o.InDNS.Seconds() / in.window.Seconds()
}
func secondsUntilOut(in *Incident, o Outcome) float64 { return min(o.FirstOut, in.window).Seconds() }
func secondsOut(in *Incident, o Outcome) float64      { return (in.window - o.InDNS).Seconds() }
func againstNoCheck(in *Incident, o Outcome) float64 {
	return float64(o.Lost) / float64(NoCheck(in).Lost)
}

// three returns three sound instances without a limit on their workers. They get ten requests a second.
func three(seed uint64, window time.Duration) *Incident {
	in := &Incident{seed: seed, window: window, faults: make([][]fault, 3), timeout: 2 * sec, triesNext: true}

	rng := random(seed, planStream, 0)
	for at := time.Duration(0); at < window; at += 100 * ms {
		in.requests = append(in.requests, request{at: at, pick: rng.Float32(), luck: rng.Float32()})
	}
	return in
}

// ofThree gives some of three instances a fault that lasts.
func ofThree(affected int, f fault, window time.Duration) func(uint64) *Incident {
	f.to = never
	return func(seed uint64) *Incident {
		in := three(seed, window)
		for n := range affected {
			in.faults[n] = []fault{f}
		}
		return in
	}
}

func hangBesideFlaky(seed uint64) *Incident {
	in := three(seed, 15*sec)
	in.faults[0] = []fault{{kind: frozen, to: never}}
	in.faults[1] = []fault{{kind: failures, share: 0.5, from: start, to: never}}
	return in
}

func slowerVersion(seed uint64) *Incident {
	in := three(seed, 120*sec)
	in.faults[0] = []fault{
		{kind: closed, to: sec},
		{kind: delays, share: 1, delay: 2 * sec, onlyProbes: true, from: sec, to: never},
	}
	return in
}

func slowDespiteRestart(seed uint64) *Incident {
	in := three(seed, 90*sec)
	in.faults[0] = []fault{
		{kind: delays, share: 1, delay: 5 * sec, to: never},
		{kind: closed, from: 20 * sec, to: 21 * sec},
	}
	return in
}

func slowPairWithRestart(seed uint64) *Incident {
	slow := fault{kind: delays, share: 1, delay: 2 * sec, to: never}
	restart := fault{kind: closed, from: 20 * sec, to: 21 * sec}

	in := three(seed, 90*sec)
	in.faults = [][]fault{{slow}, {slow, restart}}
	return in
}

// sheddingPair has two instances without a queue, at 85 % of their capacity.
func sheddingPair(seed uint64) *Incident {
	const workers, work = 16, 500 * ms
	in := &Incident{seed: seed, window: 50 * sec, faults: make([][]fault, 2), workers: workers, server: sheds, timeout: never}

	rng := random(seed, planStream, 0)
	meanGap := scale(work, 1/(0.85*2*workers))
	for at := time.Duration(0); at < in.window; at += scale(meanGap, rng.ExpFloat64()) {
		in.requests = append(in.requests, request{at: at, work: scale(work, rng.ExpFloat64()), pick: rng.Float32()})
	}
	return in
}

// mean returns the figure of a policy, in the mean over some seeds.
func (g goal) mean(t *testing.T, firstSeed, count uint64, policy Policy) (mean float64) {
	for seed := range count {
		in := g.incident(firstSeed + seed)
		mean += g.figure(in, play(t, in, policy)) / float64(count)
	}
	return mean
}
