package state

import (
	"slices"

	"muster/catalog"
)

// An entry repeats the node of its instance, and that node's checks. With 4,000 checks and 3,000 instances on one node,
// the catalog holds a megabyte, and the entries would list twelve million checks. So the entries of a node share its
// row, and have only those of its checks that decide health. A reader that shows checks asks for the others.

// Entries returns a service's instances with their nodes and checks, sorted by node and ID. An entry has all checks of
// its instance. Of the node's checks, it has enough to give the same health as all would; see [Snapshot.WithAllChecks].
func (s *Snapshot) Entries(service string) []catalog.Entry {
	return s.EntriesOf(s.InstancesOf(service))
}

// EntriesOf is like [Snapshot.Entries] for some instances of this snapshot, in their order. Consecutive instances of
// a node share its rows.
func (s *Snapshot) EntriesOf(instances []*catalog.Instance) []catalog.Entry {
	entries := slices.Grow([]catalog.Entry(nil), len(instances))

	var node *catalog.Node
	var deciding []*catalog.Check
	for n, i := range instances {
		if n == 0 || i.Node != instances[n-1].Node {
			node = s.Node(i.Node)
			deciding = visible(s, tablesOf(s).decidingChecks(i.Node, ""))
		}

		checks := append(make([]*catalog.Check, 0, len(deciding)+1), deciding...)
		for c := range tablesOf(s.withExclusionsAt(i.Node, i.ID)).checks.rows(checksByOwner, checksOf(i.Node, i.ID)) {
			if !hidden(s, c) {
				checks = append(checks, c)
			}
		}
		entries = append(entries, catalog.Entry{Node: node, Instance: i, Checks: checks})
	}
	return entries
}

// EntryOf is [Snapshot.EntriesOf] for one instance. It unpacks the node, so do not call it for each of a long list.
func (s *Snapshot) EntryOf(i *catalog.Instance) catalog.Entry {
	return s.EntriesOf([]*catalog.Instance{i})[0]
}

// WithAllChecks returns copies of this snapshot's entries that have all checks of their nodes, sorted by ID and before
// those of the instance. It adds the entries to repeats, and fails once those are too many.
func (s *Snapshot) WithAllChecks(entries []catalog.Entry, repeats *catalog.Repeats) ([]catalog.Entry, error) {
	ofNodes := map[string][]*catalog.Check{}
	for _, e := range entries {
		checks, known := ofNodes[e.Instance.Node]
		if !known {
			checks = s.ChecksOfInstance(e.Instance.Node, "")
			ofNodes[e.Instance.Node] = checks
		}

		if err := repeats.Add(e.Node, checks); err != nil {
			return nil, err
		}
	}

	return withNodeChecks(entries, ofNodes), nil
}

// WithChecksBesides returns this snapshot's entries for a reader that ignores the checks with some IDs. The checks that
// decide a node's health may all be among those, and other failing checks must then take their place.
func (s *Snapshot) WithChecksBesides(entries []catalog.Entry, ignored []string) []catalog.Entry {
	if len(ignored) == 0 {
		return entries
	}

	ofNodes := map[string][]*catalog.Check{}
	for _, e := range entries {
		if _, known := ofNodes[e.Instance.Node]; !known {
			ofNodes[e.Instance.Node] = visible(s, tablesOf(s).decidingChecksBesides(e.Instance.Node, "", ignored))
		}
	}
	return withNodeChecks(entries, ofNodes)
}

// withNodeChecks returns copies of entries, with other checks of their nodes.
func withNodeChecks(entries []catalog.Entry, ofNodes map[string][]*catalog.Check) []catalog.Entry {
	entries = slices.Clone(entries)
	for n, e := range entries {
		own := e.Checks
		for len(own) > 0 && own[0].ServiceID == "" {
			own = own[1:]
		}
		entries[n].Checks = slices.Concat(ofNodes[e.Instance.Node], own)
	}
	return entries
}
