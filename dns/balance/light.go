package balance

import (
	"math/bits"
	"slices"
)

// lightFactor is how many times the heaviest instance must outweigh an address for that address to be light.
const lightFactor = 5

// Weights is the range of the weights of some instances.
type Weights struct{ Lowest, Highest int }

// Union returns the range that covers both.
func (w Weights) Union(o Weights) Weights {
	return Weights{min(w.Lowest, o.Lowest), max(w.Highest, o.Highest)}
}

// MayBeLight reports whether the range is so wide that an address can be light.
func (w Weights) MayBeLight() bool { return w.Highest > 0 && w.IsLight(w.Lowest) }

// IsLight reports whether a weight is light beside the highest one.
func (w Weights) IsLight(weight int) bool { return weight*lightFactor <= w.Highest }

// Light says which answers have the light addresses of a service. It is immutable.
//
// Callers sort or rotate the addresses of an answer, so the only way to give a canary less traffic is to leave it out of
// most answers. An address is light if its weight is at most a fifth of the heaviest, and it is then in weight/heaviest
// of the answers. All other addresses are in every answer, because a caller needs them when the first one is dead.
//
// Picture a wheel with as many spots as the heaviest weight. The light addresses lie on it end to end, each on as many
// spots as its weight, and each answer draws one spot. So n light addresses give at most n+1 different answers, which
// matters because each needs a signature. Independent draws would give 2^n.
type Light struct {
	spots  int
	places []place // by index of the shares
}

// place is the part of the wheel that an address covers. It may wrap around.
type place struct{ from, length int32 }

// NewLight returns the wheel for the shares of some addresses, or nil if every answer has them all. That is also so if
// more than half are light, as when most instances warn, because the few others would get all their load.
func NewLight(shares []Share, heaviest int) *Light {
	isLight := func(s Share) bool { return Weights{Highest: heaviest}.IsLight(s.Weight) }

	count := 0
	for _, s := range shares {
		if isLight(s) {
			count++
		}
	}
	if count == 0 || 2*count > len(shares) {
		return nil
	}

	l := &Light{spots: heaviest, places: make([]place, len(shares))}
	next := 0
	for i, s := range shares {
		if !isLight(s) {
			l.places[i] = place{length: int32(heaviest)}
			continue
		}

		l.places[i] = place{from: int32(next), length: int32(s.Weight)}
		next = (next + s.Weight) % heaviest
	}
	return l
}

// Has reports whether the answer for a spot has the address with an index.
func (l *Light) Has(spot, index int) bool {
	p := l.places[index]
	offset := spot - int(p.from)
	if offset < 0 {
		offset += l.spots
	}
	return offset < int(p.length)
}

// Frequency returns the fraction of the answers that have the address with an index. It is 1 unless that is light.
func (l *Light) Frequency(index int) float64 {
	return float64(l.places[index].length) / float64(l.spots)
}

// Answers returns a spot for each of the different answers, and how many spots give that answer.
func (l *Light) Answers() (spots []int, shares []Share) {
	for _, p := range l.places {
		spots = append(spots, int(p.from), int(p.from+p.length)%l.spots)
	}
	slices.Sort(spots)
	spots = slices.Compact(spots)

	shares = make([]Share, len(spots))
	end := l.spots
	for i, spot := range slices.Backward(spots) {
		shares[i].Weight = end - spot
		end = spot
	}
	return spots, shares
}

// InOrder returns the same wheel for records that are stored in the order that [NewPlan] has returned.
func (l *Light) InOrder(order []int) *Light {
	sorted := &Light{spots: l.spots, places: make([]place, len(order))}
	for i, at := range order {
		sorted.places[i] = l.places[at]
	}
	return sorted
}

// Bytes returns the wheel's memory use. It is 0 for nil.
func (l *Light) Bytes() int {
	if l == nil {
		return 0
	}
	return 32 + 8*cap(l.places)
}

// PickLight is [Picker.Pick] for a plan that keeps all records, of which some are light. It draws a spot, and returns
// up to limit of the records for it. whole is false if there are more.
func (p *Picker) PickLight(w *Plan, light *Light, limit int, seed Seed) (picks []uint32, whole bool) {
	spot, _ := bits.Mul64(p.Rand.Uint64(), uint64(light.spots))

	p.picks = p.picks[:0]
	from := uint32(0)
	for _, end := range w.Ends {
		first := len(p.picks)
		start, _ := bits.Mul64(uint64(seed), uint64(end-from))

		for step := range end - from {
			i := from + uint32(start) + step
			if i >= end {
				i -= end - from
			}
			if !light.Has(int(spot), int(i)) {
				continue
			}

			if len(p.picks) == limit {
				p.shuffle(first)
				return p.picks, false
			}
			p.picks = append(p.picks, i)
		}

		p.shuffle(first)
		from = end
	}
	return p.picks, true
}
