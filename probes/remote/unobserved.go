package remote

import (
	"slices"

	"muster/catalog"
	"muster/catalog/state"
)

// A check of a node without an agent keeps its status until somebody writes another. If nobody probes it, a dead
// instance stays in DNS. But the writer may be another program, and the catalog does not record who wrote an output.
// So each agent remembers the output that a check had when it lost its last observer. While that output stays, nobody
// has taken over. An agent that starts later finds an output of unknown origin, and cannot be certain.

// Unobserved is a check of a node without an agent that no agent probes.
type Unobserved struct {
	Check   *catalog.Check
	Why     string // for people
	Certain bool   // otherwise another program may write its status
}

// esmService is the service that consul-esm registers by default. It may take minutes to write its first output.
const esmService = "consul-esm"

// checkKey identifies one definition of a check.
type checkKey struct {
	node, id string
	defined  uint64
}

func keyOf(c *catalog.Check) checkKey { return checkKey{catalog.Fold(c.Node), c.ID, c.DefinedIndex} }

// coverage is what the assignments have shown about a check.
type coverage struct {
	observers int // how many are assigned

	// The other fields are set only while there are none.
	why       string
	output    string // when that began
	abandoned bool   // it had observers before
}

// updateCoverage records an assignment. assigned has the number of observers of each check.
func (o *Observer) updateCoverage(snap *state.Snapshot, checks []*catalog.Check, assigned map[*catalog.Check]int) {
	anyEnabled := len(snap.Observers()) > 0
	before := o.currentCoverage()

	next := map[checkKey]coverage{}
	for _, c := range checks {
		if snap.HasAgent(c.Node) {
			continue
		}

		key := keyOf(c)
		if n := assigned[c]; n > 0 {
			next[key] = coverage{observers: n}
			continue
		}

		entry, known := before[key]
		if !known || entry.observers > 0 {
			entry = coverage{output: c.Output, abandoned: known}
		}
		entry.why = whyUnassigned(c.Definition, anyEnabled)
		next[key] = entry
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.coverage = next
}

func (o *Observer) currentCoverage() map[checkKey]coverage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.coverage
}

func whyUnassigned(d *catalog.CheckDefinition, anyEnabled bool) string {
	switch {
	case d.Foreign != nil:
		return "agents cannot run its definition: " + d.Foreign.Why
	case !anyEnabled:
		return "no living agent has external_probes.enabled"
	case !probeable(d):
		return "agents cannot run its definition"
	}
	return "all probing agents have reached external_probes.max_targets"
}

// Unobserved reports whether no agent probes a check of a node without an agent. It is false if another program is known
// to write the check.
func (o *Observer) Unobserved(snap *state.Snapshot, c *catalog.Check) (Unobserved, bool) {
	entry, known := o.currentCoverage()[keyOf(c)]
	if !known {
		return Unobserved{}, false
	}

	observations := snap.Observations(c.Node, c.ID)
	hasResult := func(seen *catalog.Observation) bool { return seen.Status != "" }

	switch {
	case slices.ContainsFunc(observations, hasResult):
		return Unobserved{}, false
	case len(observations) < entry.observers: // a first result is due
		return Unobserved{}, false
	case isLeftToESM(snap, c):
		return Unobserved{}, false
	case entry.observers > 0:
		why := "each of its observers abstains: " + catalog.FirstLine(observations[0].Output)
		return Unobserved{Check: c, Why: why, Certain: true}, true
	case c.Output != "" && c.Output != entry.output: // another program has written it
		return Unobserved{}, false
	}
	return Unobserved{Check: c, Why: entry.why, Certain: c.Output == "" || entry.abandoned}, true
}

// AllUnobserved returns the checks that certainly nobody probes, sorted by node and ID.
func (o *Observer) AllUnobserved(snap *state.Snapshot) []Unobserved {
	checks, _ := snap.Observed()

	var all []Unobserved
	for _, c := range checks {
		if found, is := o.Unobserved(snap, c); is && found.Certain {
			all = append(all, found)
		}
	}
	return all
}

// isLeftToESM reports whether a healthy consul-esm runs, and the check's node has the meta that it looks for.
func isLeftToESM(snap *state.Snapshot, c *catalog.Check) bool {
	node := snap.Node(c.Node)
	if node == nil || node.Meta[catalog.MetaExternalNode] != "true" {
		return false
	}

	isHealthy := func(e catalog.Entry) bool { return catalog.Worst(e.Checks).Healthy() }
	return slices.ContainsFunc(snap.Entries(esmService), isHealthy)
}
