package overlay

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"slices"
	"strconv"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// fact says that one of a node's instances must not be answered, and why. Without an ID it is about all of them.
type fact struct {
	kind    factKind
	id, tag string // for replaced, tag is the former endpoint
}

// factKind is part of the protocol, through [fact.hash].
type factKind byte

const (
	failed factKind = iota
	inMaintenance
	deregistered
	untagged
	replaced // the ID is registered with another endpoint
)

// endpoint returns the name, address and port that answers give for an instance on a node.
func endpoint(i *catalog.Instance, nodeAddress string) string {
	return catalog.Fold(i.Name) + " " + cmp.Or(i.Address, nodeAddress) + " " + strconv.Itoa(i.Port)
}

// hash is the form in which a fact travels. A receiver tests the facts that are possible for the rows in its copy.
func (f fact) hash() uint32 {
	h := fnv.New32a()
	h.Write([]byte(string(rune(f.kind)) + f.id + "\x00" + f.tag)) // never fails
	return h.Sum32()
}

// notice is the payload of an agent's announcement.
type notice struct {
	// stale says that the sender's copy is not current. It asks the others to announce their committed failures too.
	stale bool
	// index is the commitIndex of the sender's node, in its own copy.
	index uint64
	facts []uint32 // sorted
}

const (
	noticeVersion = 1
	noticeHeader  = 1 + 1 + 8 // version, flags, index
	flagStale     = 1
	maxFacts      = (gossip.MaxAnnouncement - noticeHeader) / 4
)

// encode returns nil if there is nothing to announce.
func (n notice) encode() []byte {
	if !n.stale && len(n.facts) == 0 {
		return nil
	}
	b := []byte{noticeVersion, 0}
	if n.stale {
		b[1] = flagStale
	}
	b = binary.BigEndian.AppendUint64(b, n.index)
	for _, f := range n.facts {
		b = binary.BigEndian.AppendUint32(b, f)
	}
	return b
}

var errNotice = errors.New("unknown format")

func decodeNotice(b []byte) (notice, error) {
	if len(b) < noticeHeader || b[0] != noticeVersion || (len(b)-noticeHeader)%4 != 0 {
		return notice{}, errNotice
	}
	n := notice{stale: b[1]&flagStale != 0, index: binary.BigEndian.Uint64(b[2:])}
	for f := range slices.Chunk(b[noticeHeader:], 4) {
		n.facts = append(n.facts, binary.BigEndian.Uint32(f))
	}
	slices.Sort(n.facts)
	return n, nil
}

func (n notice) has(f fact) bool {
	_, found := slices.BinarySearch(n.facts, f.hash())
	return found
}

// commitIndex returns the index of the last change to a node's instances and checks. It includes the writes of servers.
func commitIndex(snap *state.Snapshot, node string) (index uint64) {
	for _, i := range snap.InstancesOn(node) {
		index = max(index, i.ModifyIndex)
	}
	for _, c := range snap.ChecksOn(node) {
		if c.ID != catalog.SerfHealth {
			index = max(index, c.ModifyIndex)
		}
	}
	return index
}

// commits holds the IDs of instances that their agent has written. The empty ID stands for the node's own checks.
type commits map[string]bool

// supersede reports whether a fact from before the commits was retracted or replaced, and this agent has missed that.
//
// A commit says nothing about other instances. When commits are slow, an earlier write arrives while the failure still
// waits behind it. But any commit counts for a fact that may end without a row of its own: maintenance, and the failure
// of the whole node, which also stands for a full announcement.
func (c commits) supersede(f fact) bool {
	if f.kind == inMaintenance || f.id == "" {
		return len(c) > 0
	}
	return c[f.id]
}

// laterCommits returns what a current copy shows that the sender has committed since the notice. Rows that servers write
// too prove nothing: the checks of holds, and instances with tag rules, whose checks repeat their tags.
func (n notice) laterCommits(snap *state.Snapshot, node string) commits {
	if !health.Reports(snap.NodeCondition(node)) {
		return nil
	}

	later := commits{}
	hasRules := map[string]bool{}
	for _, i := range snap.InstancesOn(node) {
		if len(i.TagRules) > 0 {
			hasRules[i.ID] = true
		} else if i.ModifyIndex > n.index {
			later[i.ID] = true
		}
	}
	for _, c := range snap.ChecksOn(node) {
		if c.ModifyIndex > n.index && !c.Origin().ByServers() && !hasRules[c.ServiceID] {
			later[c.ServiceID] = true
		}
	}
	return later
}

// exclusions returns what a node's facts change for some of its instances in a copy of the catalog. It calls has for
// each fact that would change something. source says in the evidence where the facts come from.
func exclusions(snap *state.Snapshot, instances []*catalog.Instance, source string, has func(fact) bool) (list []state.Exclusion) {
	for _, e := range snap.EntriesOf(instances) {
		i := e.Instance
		if i.ID == catalog.ServersService { // the leader writes it
			continue
		}
		add := func(kind state.ExclusionKind, tag, what string) {
			list = append(list, state.Exclusion{Node: i.Node, ID: i.ID, Kind: kind, Tag: tag, Evidence: source + " " + what + "."})
		}
		switch status := e.Status(); {
		case status == catalog.Maintenance:
			continue
		case has(fact{kind: deregistered, id: i.ID}):
			add(state.Removed, "", "it is deregistered")
			continue
		case has(fact{replaced, i.ID, endpoint(i, e.Node.Address)}):
			add(state.Removed, "", "it is registered with another name, address or port")
			continue
		case has(fact{kind: inMaintenance, id: i.ID}), has(fact{kind: inMaintenance}):
			add(state.Maintenance, "", "it is in maintenance")
			continue
		case !status.Healthy():
		case has(fact{kind: failed, id: i.ID}):
			add(state.Failed, "", "a check of the instance fails")
		case has(fact{kind: failed}):
			add(state.NodeFailed, "", "a check of the node fails, or more instances than an announcement holds")
		}
		for _, tag := range i.Tags {
			if has(fact{untagged, i.ID, tag}) {
				add(state.Untagged, tag, "it no longer has the tag "+tag)
			}
		}
	}
	return list
}
