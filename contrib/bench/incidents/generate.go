package incidents

import (
	"cmp"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"time"
)

// Load is a range for the share of its workers that a service keeps busy before an incident.
type Load struct {
	Name     string
	min, max float64
}

// Loads are the kinds of service. A busy one has no room for the traffic of an instance that is left out.
var Loads = []Load{{"services with room", 0.1, 0.6}, {"busy services", 0.6, 0.9}}

// generator makes one incident.
type generator struct {
	*rand.Rand
	*Incident
	load  float64
	surge surge
}

// surge is a time in which more requests arrive.
type surge struct {
	from, to time.Duration
	load     float64
}

// Generate returns the incident of a family and a seed.
func Generate(family Family, load Load, seed uint64) *Incident {
	in := &Incident{seed: seed<<32 | uint64(crc32.ChecksumIEEE([]byte(family.Name))), window: 120 * sec, timeout: 2 * sec}
	g := &generator{Rand: random(in.seed, planStream, 0), Incident: in}

	g.faults = make([][]fault, pick(g, 2, 2, 2, 3, 3, 3, 4, 5, 6, 10, 20))
	g.load = g.between(load.min, load.max)
	g.workers = pick(g, 4, 8, 16)
	g.server = pick(g, queues, queues, bypasses, bypasses, sheds)
	g.shedAfter = pick(g, 0, 100*ms, 500*ms)
	g.cancels = g.chance(0.5)
	g.triesNext = g.chance(0.5)

	family.plan(g)
	for _, faults := range g.faults {
		slices.SortStableFunc(faults, func(a, b fault) int { return cmp.Compare(a.from, b.from) })
	}

	if g.server == sheds && g.shedAfter == 0 { // a small pool without any queue would refuse requests all day
		g.workers = 16
	}
	g.addRequests()
	return in
}

// addRequests makes Poisson arrivals. They begin early, so that the queues have their usual length when losses count.
func (g *generator) addRequests() {
	const maxRate = 250 // a large service gets longer requests instead of more, which keeps its incidents cheap

	workers := float64(len(g.faults) * g.workers)
	work := min(max(g.between(0.05, 0.25), g.load*workers/maxRate), 0.3) // seconds, in the mean

	for at := -5 * sec; at < g.window; {
		load := g.load
		if g.surge.from <= at && at < g.surge.to {
			load = g.surge.load
		}

		at += scale(sec, g.ExpFloat64()*work/(load*workers))
		size := work * (0.5 + 0.5*min(g.ExpFloat64(), 6))
		g.requests = append(g.requests, request{at: at, work: scale(sec, size), pick: g.Float32(), luck: g.Float32()})
	}
}

func (g *generator) between(a, b float64) float64       { return a + g.Float64()*(b-a) }
func (g *generator) seconds(a, b float64) time.Duration { return scale(sec, g.between(a, b)) }
func (g *generator) chance(p float64) bool              { return g.Float64() < p }
func pick[T any](g *generator, all ...T) T              { return all[g.IntN(len(all))] }
