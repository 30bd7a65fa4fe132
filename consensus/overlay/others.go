package overlay

import (
	"bytes"
	"log/slog"
	"slices"

	"muster/catalog/state"
	"muster/consensus/gossip"
)

// notices holds what the other agents announce, and the exclusions that follow.
type notices struct {
	gossip Gossip
	log    *slog.Logger

	changed <-chan struct{} // closed when the announcements have changed
	snap    *state.Snapshot // of the last update
	stale   bool            // at the last update
	byName  map[string]*received
	askers  []string
}

// received is the notice of one member.
type received struct {
	notice
	from       *gossip.Announcement
	rows       <-chan struct{} // closed when the rows of its node may have changed; nil before they are read
	exclusions []state.Exclusion
}

// update reads the new notices, and those whose nodes have changed. It reports whether the exclusions have changed.
func (n *notices) update(snap *state.Snapshot, stale bool) (changed bool) {
	if closed(n.changed) {
		changed = n.receive()
	} else if snap == n.snap && stale == n.stale {
		return false
	}
	for name, r := range n.byName {
		if len(r.facts) == 0 && len(r.exclusions) == 0 || stale == n.stale && !closed(r.rows) {
			continue
		}
		r.rows = snap.NodeIndex(name).Changed
		list := r.exclusionsIn(snap, stale)
		changed = changed || !slices.Equal(list, r.exclusions)
		r.exclusions = list
	}
	n.snap, n.stale = snap, stale
	return changed
}

// exclusionsIn returns what the notice changes in a copy.
func (r *received) exclusionsIn(snap *state.Snapshot, stale bool) []state.Exclusion {
	node := r.from.Name
	if !owns(snap, node, r.from.ID) {
		return nil
	}

	var later commits
	if !stale {
		later = r.laterCommits(snap, node)
	}

	holds := func(f fact) bool { return !later.supersede(f) && r.has(f) }
	return exclusions(snap, snap.InstancesOn(node), "Its agent announces by gossip that", holds)
}

// receive takes the current announcements. It reports whether one that had exclusions has ended.
func (n *notices) receive() (ended bool) {
	var all []*gossip.Announcement
	all, n.changed = n.gossip.Announcements()
	before := n.byName
	n.byName, n.askers = make(map[string]*received, len(all)), n.askers[:0]
	for _, a := range all {
		r := before[a.Name]
		if r == nil {
			r = &received{}
		}
		if r.from == nil || r.from.ID != a.ID || !bytes.Equal(r.from.Payload, a.Payload) {
			var err error
			if r.notice, err = decodeNotice(a.Payload); err != nil {
				n.log.Debug("announcement ignored", "member", a.Name, "error", err)
			}
			r.from, r.rows = a, nil
		}
		if n.byName[a.Name] = r; r.stale {
			n.askers = append(n.askers, a.Name)
		}
	}
	for name, r := range before {
		ended = ended || len(r.exclusions) > 0 && n.byName[name] == nil
	}
	return ended
}

// asked reports whether a live member asks for committed failures.
func (n *notices) asked() bool {
	return slices.ContainsFunc(n.askers, func(name string) bool {
		m, _ := n.gossip.Member(name)
		return m.Status == gossip.Alive
	})
}

// haveFacts reports whether a notice has facts. A commit can make them apply.
func (n *notices) haveFacts() bool {
	for _, r := range n.byName {
		if len(r.facts) > 0 {
			return true
		}
	}
	return false
}

func (n *notices) exclusions() (list []state.Exclusion) {
	for _, r := range n.byName {
		list = append(list, r.exclusions...)
	}
	return list
}
