package remote

import (
	"slices"

	"muster/catalog"
)

// Assign calls each for every pair of a check and one of its observers. Agents with the same rows compute the same
// pairs, so they need no coordination. checks and observers must be in catalog order.
//
// It uses rendezvous hashing: each check ranks the observers and takes the first ones with free capacity. Checks spread
// evenly and, while capacity lasts, only the share of a leaving or joining observer moves.
//
// If owned reports that a check's node has an agent, that agent counts as one observer and uses no capacity. short is
// the number of assignments that failed because capacity ran out or there are no observers.
func Assign(checks []*catalog.Check, observers []*catalog.Node, owned func(node string) bool, each func(check, observer int)) (short int) {
	capacity := make([]int, len(observers))
	names := make([]uint64, len(observers))
	for i, o := range observers {
		capacity[i], names[i] = o.Observes(), hash(fnvBasis, catalog.Fold(o.Name))
	}
	scores := make([]uint64, len(observers))
	for k, c := range checks {
		wanted := max(c.Definition.Observers, 1)
		if owned(c.Node) {
			wanted--
		}
		if wanted == 0 {
			continue
		}
		of := hash(hash(hash(fnvBasis, catalog.Fold(c.Node)), "\x00"), c.ID)
		for i, o := range observers {
			scores[i] = 0 // not eligible
			if capacity[i] > 0 && !catalog.EqualFold(o.Name, c.Node) {
				scores[i] = mix(names[i]^mix(of)) | 1
			}
		}
		for ; wanted > 0; wanted-- {
			best := highest(scores)
			if best < 0 {
				break
			}
			scores[best] = 0
			capacity[best]--
			each(k, best)
		}
		// While every observer has capacity left, a shortage only means that there are few agents.
		if len(observers) == 0 || wanted > 0 && slices.Contains(capacity, 0) {
			short += wanted
		}
	}
	return short
}

// highest returns the index of the first highest score, or -1 if all are 0.
func highest(scores []uint64) int {
	best := -1
	for i, s := range scores {
		if s > 0 && (best < 0 || s > scores[best]) {
			best = i
		}
	}
	return best
}

const (
	fnvBasis = 14695981039346656037
	fnvPrime = 1099511628211
)

// hash continues an FNV-1a hash. It must never change, or agents of different versions would disagree.
func hash(h uint64, s string) uint64 {
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * fnvPrime
	}
	return h
}

// mix diffuses the bits of a hash, so that names that differ only in the last letter rank independently. It must never
// change either.
func mix(h uint64) uint64 {
	h ^= h >> 30
	h *= 0xbf58476d1ce4e5b9
	h ^= h >> 27
	h *= 0x94d049bb133111eb
	return h ^ h>>31
}
