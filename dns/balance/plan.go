package balance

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
