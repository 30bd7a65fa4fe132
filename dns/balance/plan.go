package balance

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"slices"

	"muster/catalog"
	"muster/dns/siphash"
)

// Share holds what selection needs to know about a record.
type Share struct {
	Priority int               // lower is selected first
	Weight   int               // within a priority
	Instance *catalog.Instance // gives the ring position; may be nil
}

// Better reports whether s has a lower priority than o, or the same priority and a higher weight.
func (s Share) Better(o Share) bool {
	return s.Priority < o.Priority || s.Priority == o.Priority && s.Weight > o.Weight
}

// Merge returns the share of a record that two instances have in common. The lower priority wins; with equal priorities
// the weights add up.
func (s Share) Merge(o Share) Share {
	switch {
	case o.Priority < s.Priority:
		return o
	case o.Priority == s.Priority:
		s.Weight += o.Weight
	}
	return s
}

// Choose returns k indexes of shares, by ascending priority and shuffled within each priority. Weights and the seed
// decide within the priority where the limit falls. Seed 0 picks a random seed.
//
// If stable is set, the result is in selection order, so that truncating it keeps the client's selection.
func Choose(rng *rand.Rand, shares []Share, k int, seed Seed, stable bool) []int {
	if len(shares) < 2 {
		return make([]int, min(k, len(shares))) // must not use rng, or the answer could not be cached
	}
	p := Picker{Rand: rand.NewPCG(rng.Uint64(), rng.Uint64())}
	if seed == 0 {
		seed = Seed(rng.Uint64())
	}
	w, order := NewPlan(shares, k)
	var picks []uint32
	if stable {
		picks = p.order(&w, seed)
	} else {
		picks = p.Pick(&w, w.Keep, seed, nil, 0)
	}
	out := make([]int, len(picks))
	for i, at := range picks {
		out[i] = order[at]
	}
	return out
}

// GlobalSource is a rand.Source that reads the process-wide generator. It has no state, so a rand.Rand made from it is
// safe for concurrent use.
type GlobalSource struct{}

// Uint64 implements rand.Source.
func (GlobalSource) Uint64() uint64 { return rand.Uint64() }

const (
	// seedLifetime is how many seconds a client keeps the same selection.
	seedLifetime = 600
	// golden is 2^64 divided by the golden ratio. Its multiples are evenly spread.
	golden = 0x9e3779b97f4a7c15
)

// scramble is the finalizer of SplitMix64. Each output bit depends on all input bits.
func scramble(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// ClientSeed returns a client's seed at a Unix time. It is the same on all agents and never 0. Different clients change
// seeds at different times.
func ClientSeed(client netip.Addr, now int64) Seed {
	b := client.As16()
	who := scramble(binary.BigEndian.Uint64(b[8:]) + scramble(binary.BigEndian.Uint64(b[:8])+golden))
	when := (uint64(now) + who%seedLifetime) / seedLifetime
	return Seed(scramble(who+when*golden) | 1)
}

// Position returns the record's position on the ring. It depends only on the instance's node and ID, so it is stable
// when other instances change.
func (s Share) Position() uint64 {
	if s.Instance == nil {
		return 0
	}
	return Position(s.Instance.Node, s.Instance.ID)
}

// Position is [Share.Position] for a node and an instance ID.
func Position(node, id string) uint64 {
	var space [128]byte
	name := append(space[:0], node...)
	name = append(append(name, 0), id...)
	return siphash.Sum64([16]byte{}, name)
}

// ring returns the indexes of shares, sorted by priority and ring position.
func ring(shares []Share) []int {
	type at struct {
		priority, index int
		place           uint64
	}
	places := make([]at, len(shares))
	for i, s := range shares {
		places[i] = at{s.Priority, i, s.Position()}
	}
	slices.SortFunc(places, func(a, b at) int {
		switch {
		case a.priority != b.priority:
			return cmp.Compare(a.priority, b.priority)
		case a.place != b.place:
			return cmp.Compare(a.place, b.place)
		}
		return cmp.Compare(a.index, b.index)
	})
	order := make([]int, len(shares))
	for i, p := range places {
		order[i] = p.index
	}
	return order
}

const (
	// A selection of at least minArc records is a contiguous arc of the ring. A smaller one is taken from a window of
	// windowPerRecord neighbors per record.
	minArc, windowPerRecord = 16, 4
)

// Plan says how to select records. Priority groups are taken in order, each shuffled. The group in which the limit
// falls is taken in part, by weight if its weights differ.
type Plan struct {
	Keep      int      // number of records per answer
	Ends      []uint32 // end of each priority group
	positions []uint64 // ring positions of the last group, if few of its records are kept
	sums      []uint64 // prefix sums of the last group's weights; nil unless it is drawn by weight
	zeroes    []uint32 // that group's records of weight 0, which are selected last
}

// NewPlan returns the plan for selecting keep records. The caller must store the records in the returned order, which
// holds indexes of shares sorted by priority and ring position.
func NewPlan(shares []Share, keep int) (p Plan, order []int) {
	order = ring(shares)
	sorted := make([]Share, len(order))
	for i, at := range order {
		sorted[i] = shares[at]
	}
	return planOf(sorted, keep), order
}

// planOf is NewPlan for shares that are already sorted.
func planOf(shares []Share, keep int) Plan {
	w := Plan{Keep: min(keep, len(shares))}
	from := 0
	for i := range shares {
		if i+1 < len(shares) && shares[i+1].Priority == shares[i].Priority {
			continue
		}
		w.Ends = append(w.Ends, uint32(i+1))
		if i+1 > w.Keep {
			w.planPartial(shares[from:i+1], from)
		}
		if i+1 >= w.Keep {
			break
		}
		from = i + 1
	}
	return w
}

// planPartial prepares the selection from the last group, which starts at from.
func (w *Plan) planPartial(group []Share, from int) {
	even := true
	for _, s := range group {
		even = even && max(s.Weight, 0) == max(group[0].Weight, 0)
	}
	if even {
		if w.Keep-from < minArc {
			for _, s := range group {
				w.positions = append(w.positions, s.Position())
			}
		}
		return
	}
	sum := uint64(0)
	for i, s := range group {
		w.sums = append(w.sums, sum)
		sum += uint64(max(s.Weight, 0))
		if s.Weight <= 0 {
			w.zeroes = append(w.zeroes, uint32(from+i))
		}
	}
	w.sums = append(w.sums, sum)
}

// Weighted reports whether records are drawn by weight, which takes quadratic time.
func (w *Plan) Weighted() bool { return w.sums != nil }

// Even reports whether [Picker.Some] gives the same selection of n records, so that the plan is not needed.
func (w *Plan) Even(n int) bool {
	return w.sums == nil && w.positions == nil && len(w.Ends) == 1 && int(w.Ends[0]) == n
}

// Bytes returns the size of the plan's slices.
func (w *Plan) Bytes() int { return 4*(cap(w.Ends)+cap(w.zeroes)) + 8*(cap(w.sums)+cap(w.positions)) }
