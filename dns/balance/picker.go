package balance

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sort"
)

// Picker selects records without allocating, in a time that does not depend on their total number. It is not safe for
// concurrent use.
//
// The seed decides which records a limit keeps, so a client gets the same ones for a while. Their order is random.
// Adding or removing one record changes a selection by one or two records.
type Picker struct {
	Rand  *rand.PCG
	picks []uint32
	near  []ranked // scratch space for nearest
	drawn []timed  // scratch space for weighted draws
	taken []span
}

// Seed determines a client's selection of records; see [ClientSeed].
type Seed uint64

// span is one record's interval within the sum of all weights.
type span struct{ from, size uint64 }

// ranked is a record with its rank for one seed. The lowest ranks are selected.
type ranked struct {
	rank uint64
	pick uint32
}

// timed is a record in a weighted draw. Each record arrives after an exponential delay whose rate is its weight.
type timed struct {
	at     float64
	pick   uint32
	weight float64
}

// shuffle applies a Fisher-Yates shuffle to picks[first:]. Each random number serves two steps; the bias of n/2^32 is
// negligible.
func (p *Picker) shuffle(first int) {
	picks := p.picks[first:]
	for i := uint64(len(picks)); i > 1; i -= 2 {
		random := p.Rand.Uint64()
		j, k := random>>32*i>>32, random&math.MaxUint32*(i-1)>>32
		picks[i-1], picks[j] = picks[j], picks[i-1]
		picks[i-2], picks[k] = picks[k], picks[i-2]
	}
}

// Some returns limit of the numbers below n in random order. The slice is valid until the next call.
func (p *Picker) Some(n, limit int, seed Seed) []uint32 {
	p.picks = p.picks[:0]
	p.arc(0, n, limit, seed)
	p.shuffle(0)
	return p.picks
}

// Pick returns up to limit records for one reply. The slice is valid until the next call. If sizes is not nil, it holds
// the offset of each record, and the selection must fit in space bytes.
func (p *Picker) Pick(w *Plan, limit int, seed Seed, sizes []uint32, space int) []uint32 {
	if w.Keep == 1 {
		seed = Seed(p.Rand.Uint64()) // a client that gets a single record should get a different one each time
	}
	p.picks = p.picks[:0]
	from := 0
	for g, end := range w.Ends {
		first, k := len(p.picks), min(limit-len(p.picks), int(end)-from)
		last := g == len(w.Ends)-1
		switch {
		case last && w.sums != nil:
			space = p.byWeight(w, from, k, seed, sizes, space)
		case last && w.positions != nil && k > 0:
			p.nearest(w, from, k, seed)
			space = p.fit(first, sizes, space)
			p.shuffle(first)
		default:
			p.arc(from, int(end), k, seed)
			space = p.fit(first, sizes, space)
			p.shuffle(first)
		}
		if from = int(end); len(p.picks) == limit || space < 0 {
			break
		}
	}
	return p.picks
}

// order returns the records in selection order: every prefix is the set that Pick returns for that count.
func (p *Picker) order(w *Plan, seed Seed) []uint32 {
	p.picks = p.picks[:0]
	from := 0
	for g, end := range w.Ends {
		k, last := min(w.Keep-len(p.picks), int(end)-from), g == len(w.Ends)-1
		switch {
		case last && w.sums != nil:
			p.draw(w, from, k, seed)
			for _, d := range p.drawn {
				p.picks = append(p.picks, d.pick)
			}
			p.zeroes(w, k-len(p.drawn), seed)
		case last && w.positions != nil:
			p.nearest(w, from, k, seed)
		default:
			p.arc(from, int(end), k, seed)
		}
		from = int(end)
	}
	return p.picks
}

// fit drops the picks from first on that do not fit. It returns the space left, which is negative if it dropped any.
func (p *Picker) fit(first int, sizes []uint32, space int) int {
	if sizes == nil {
		return space
	}
	for k, i := range p.picks[first:] {
		if space -= int(sizes[i+1] - sizes[i]); space < 0 {
			p.picks = p.picks[:first+k]
			break
		}
	}
	return space
}

// arc picks k consecutive numbers in [from, end), wrapping around. The seed sets the start. See [ring] for the order of
// records.
func (p *Picker) arc(from, end, k int, seed Seed) {
	n := uint32(end - from)
	hi, _ := bits.Mul64(uint64(seed), uint64(n))
	start := uint32(hi)
	for i := start; i < min(start+uint32(k), n); i++ {
		p.picks = append(p.picks, uint32(from)+i)
	}
	for i := n; i < start+uint32(k); i++ {
		p.picks = append(p.picks, uint32(from)+i-n)
	}
}

// nearest picks k records of the last group, which starts at from. It takes a window of neighbors on the ring and keeps
// those that rank lowest for the seed. So clients do not share whole selections.
func (p *Picker) nearest(w *Plan, from, k int, seed Seed) {
	first := len(p.picks)
	p.arc(from, from+len(w.positions), min(len(w.positions), windowPerRecord*(w.Keep-from)), seed)
	p.near = p.near[:0]
	for _, i := range p.picks[first:] {
		r := ranked{scramble(uint64(seed) ^ w.positions[int(i)-from]), i}
		at := len(p.near)
		if at < k {
			p.near = append(p.near, r)
		} else if at--; r.rank > p.near[at].rank {
			continue
		}
		for ; at > 0 && p.near[at-1].rank > r.rank; at-- {
			p.near[at] = p.near[at-1]
		}
		p.near[at] = r
	}
	p.picks = p.picks[:first]
	for _, r := range p.near {
		p.picks = append(p.picks, r.pick)
	}
}

// byWeight picks k records of the last group, which starts at from. Both selection and order follow the weights.
func (p *Picker) byWeight(w *Plan, from, k int, seed Seed, sizes []uint32, space int) int {
	first := len(p.picks)
	end := p.draw(w, from, k, seed)
	for _, d := range p.drawn {
		p.picks = append(p.picks, d.pick)
	}
	space = p.fit(first, sizes, space)
	if kept := len(p.picks) - first; kept < len(p.drawn) {
		end = p.drawn[kept].at
		p.drawn = p.drawn[:kept]
	}
	// Draw new arrival times, given that these records arrived before end. First places then stay proportional to the
	// weights.
	for i := range p.drawn {
		d := &p.drawn[i]
		d.at = -math.Log1p(float64(p.Rand.Uint64()>>11)/(1<<53)*math.Expm1(-d.weight*end)) / d.weight
	}
	slices.SortFunc(p.drawn, func(a, b timed) int { return cmp.Compare(a.at, b.at) })
	for i, d := range p.drawn {
		p.picks[first+i] = d.pick
	}
	if rest := k - len(p.drawn); rest > 0 && space >= 0 {
		first = len(p.picks)
		p.zeroes(w, rest, seed)
		space = p.fit(first, sizes, space)
		p.shuffle(first)
	}
	return space
}

// draw selects k records of the last group by weight, without replacement. It returns the arrival time of the next
// record. To skip selected records, it moves the drawn position past each of their spans.
func (p *Picker) draw(w *Plan, from, k int, seed Seed) (end float64) {
	left, x := w.sums[len(w.sums)-1], uint64(seed)
	p.taken, p.drawn = p.taken[:0], p.drawn[:0]
	for left > 0 {
		x += golden
		end -= math.Log(float64(scramble(x)>>11+1)/(1<<53)) / float64(left)
		if len(p.drawn) == k {
			return end
		}
		x += golden
		at, _ := bits.Mul64(scramble(x), left)
		n := 0
		for n < len(p.taken) && p.taken[n].from <= at {
			at += p.taken[n].size
			n++
		}
		i := sort.Search(len(w.sums), func(i int) bool { return w.sums[i] > at }) - 1
		s := span{w.sums[i], w.sums[i+1] - w.sums[i]}
		p.taken = slices.Insert(p.taken, n, s)
		left -= s.size
		p.drawn = append(p.drawn, timed{end, uint32(from + i), float64(s.size)})
	}
	return math.Inf(1)
}

// zeroes picks k of the last group's records of weight 0.
func (p *Picker) zeroes(w *Plan, k int, seed Seed) {
	first := len(p.picks)
	p.arc(0, len(w.zeroes), k, seed)
	for i := range p.picks[first:] {
		p.picks[first+i] = w.zeroes[p.picks[first+i]]
	}
}
