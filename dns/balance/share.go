package balance

import (
	"math/rand/v2"

	"muster/catalog"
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

func (GlobalSource) Uint64() uint64 { return rand.Uint64() }
