package timeline

import (
	"slices"

	"muster/catalog/api"
	"muster/catalog/pkg/wait"
)

// trim keeps the file within its limits. The caller holds fileMu.
func (t *Timeline) trim() error {
	cutoff := t.cutoff()
	expired := !t.file.oldest.IsZero() && t.file.oldest.Before(cutoff.Add(-t.cfg.MaxAge/16))
	if t.file.len() <= int64(t.cfg.MaxBytes) && !expired {
		return nil
	}
	t.mu.Lock()
	if expired {
		t.at.Begins = wait.Later(t.at.Begins, cutoff)
		t.at.Missing = slices.DeleteFunc(t.at.Missing, func(s Span) bool { return s.Time.Before(cutoff) })
	}
	t.mu.Unlock()
	at := t.flush()
	err := t.file.rewrite(at, func(keep func(*line) error) error {
		return t.file.thin(thinning{
			budget:    int64(t.cfg.MaxBytes) * 3 / 4, // so that the file is not rewritten for each event
			gapWeight: 512,
			why:       "dropped to stay within history.max_bytes",
			weigh: func(l *line) (int, error) {
				if l.time.Before(at.Begins) && expired {
					return 0, nil
				}
				return len(l.text), nil
			},
		}, keep)
	})
	if err != nil && len(t.file.unwritten) > t.cfg.MaxBytes {
		t.file.unwritten = nil
		t.file.add([]api.HistoryEvent{lost(at.Index, at.Time, t.cfg.Server+" could not write to its disk")}, at)
	}
	return err
}

// thinning selects lines within a budget.
type thinning struct {
	budget int64
	// weigh returns what a line takes of the budget. 0 skips the line without a trace.
	weigh     func(*line) (int, error)
	gapWeight int64  // what a gap event takes of it
	why       string // the detail of the gap events
}

// shareFactor is how much more a scope may keep than each scope within it.
const shareFactor = 8

// candidate is a line that competes for the budget.
type candidate struct {
	number int // of the line in the scan
	weight int64
	scopes [scopeDepth]int32 // a number for each level; 0 if the line has no such level
	level  int               // of the scope that drops it, or kept
}

const kept = -1

// contest holds the candidates of one thinning, oldest first.
type contest struct {
	lines     []candidate
	scopes    map[string]int32
	gapWeight int64
}

func (c *contest) add(l *line, number, weight int) {
	line, name := candidate{number: number, weight: int64(weight)}, make([]byte, 0, 128)
	for level, part := range l.scope {
		if name = append(append(name, part...), '\t'); len(part) == 0 {
			continue
		}
		if line.scopes[level] = c.scopes[string(name)]; line.scopes[level] == 0 {
			line.scopes[level] = int32(len(c.scopes) + 1)
			c.scopes[string(name)] = line.scopes[level]
		}
	}
	c.lines = append(c.lines, line)
}

// share lets each kind keep its newest lines up to a weight, and each scope within it a fraction of that. It sets the
// level of all lines, and returns the weight of the result.
func (c *contest) share(ofKind int64) (total int64) {
	used, full := make([]int64, len(c.scopes)+1), make([]bool, len(c.scopes)+1)
	for i := range slices.Backward(c.lines) {
		line := &c.lines[i]
		line.level = slices.IndexFunc(line.scopes[:], func(scope int32) bool { return full[scope] })
		// The narrowest scope comes first, so that a line that it drops takes no room in the wider ones. A scope that
		// keeps nothing leaves the line to a wider one, or each line could become a gap event.
		for level, factor := scopeDepth-1, int64(shareFactor*shareFactor); level >= 0 && line.level == kept; level, factor = level-1, factor/shareFactor {
			if scope := line.scopes[level]; scope != 0 && (level == 0 || used[scope] > 0) && used[scope]*factor+line.weight > ofKind {
				line.level, full[scope] = level, true
				total += c.gapWeight
			}
		}
		if line.level == kept {
			total += line.weight
			for _, scope := range line.scopes {
				used[scope] += line.weight
			}
		}
	}
	return total
}

// decide finds the largest share that fits a budget.
func (c *contest) decide(budget int64) {
	fits, tooMuch := int64(0), (budget+1)*shareFactor*shareFactor
	if c.share(tooMuch) <= budget {
		return
	}
	for tooMuch-fits > 1+fits/64 {
		if middle := (fits + tooMuch) / 2; c.share(middle) <= budget {
			fits = middle
		} else {
			tooMuch = middle
		}
	}
	// What is left goes to the newest lines, so that a budget below the number of kinds still keeps some.
	left := budget - c.share(fits)
	for i := range slices.Backward(c.lines) {
		if line := &c.lines[i]; line.level != kept {
			if left -= line.weight; left < 0 {
				return
			}
			line.level = kept
		}
	}
}

// thin passes lines to keep, within the budget. It drops the oldest lines of the busiest scopes first: those of one
// flapping instance, then those of a busy service, and only then the oldest of a whole kind. Each scope that loses lines
// gets a gap event in the place of the newest one.
func (f *file) thin(by thinning, keep func(*line) error) error {
	all, number := contest{scopes: map[string]int32{}, gapWeight: by.gapWeight}, 0
	err := f.scan(func(l *line) error {
		number++
		weight, err := by.weigh(l)
		if weight > 0 {
			all.add(l, number, weight)
		}
		return err
	})
	if err != nil {
		return err
	}
	all.decide(by.budget)
	newest, dropped := map[int32]int{}, map[int32]int{} // by scope: the number of its newest dropped line, and their count
	for _, c := range all.lines {
		if c.level != kept {
			newest[c.scopes[c.level]] = c.number
		}
	}
	number = 0
	return f.scan(func(l *line) error {
		if number++; len(all.lines) == 0 || all.lines[0].number != number {
			return nil
		}
		c := all.lines[0]
		if all.lines = all.lines[1:]; c.level == kept {
			return keep(l)
		}
		scope := c.scopes[c.level]
		if dropped[scope]++; newest[scope] != number && !l.isGap() {
			return nil
		}
		e, err := l.event()
		if e.Action == api.ActionGap {
			dropped[scope] += max(e.Count, 1) - 1
		}
		if err != nil || newest[scope] != number {
			return err
		}
		gap, _ := parseLine(appendEvent(nil, gapFor(&e, c.level, dropped[scope], by.why)))
		return keep(&gap)
	})
}

// gapFor returns the event that stands for the dropped events of a scope. e is the newest of them.
func gapFor(e *api.HistoryEvent, level, count int, why string) *api.HistoryEvent {
	gap := &api.HistoryEvent{Time: e.Time, Index: e.Index, Kind: e.Kind, Action: api.ActionGap, Count: count, Detail: "older events are " + why}
	if level > 0 {
		gap.Service = e.Service
	}
	switch {
	case level == 2:
		gap.Node, gap.Name, gap.Prefix = e.Node, e.Name, e.Prefix
	case e.Kind == api.HistoryKey:
		if gap.Prefix = true; level == 1 {
			gap.Name = keyGroup(e.Name)
		}
	}
	return gap
}
