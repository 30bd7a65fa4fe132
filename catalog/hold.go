package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog/acl"
)

// Hold keeps the instances that it selects in maintenance, including those that register later. Only servers store
// holds. All agents see their effect: each held instance has one more check; see [FromHold].
type Hold struct {
	ID        string // [Selection.String], so a selection has at most one hold
	Selection Selection
	Reason    string    `json:",omitempty"`
	Until     time.Time `json:",omitzero"` // when the leader lifts it; zero means never
	// Owner has set the hold last. It is nil for a hold from before level 6, which belongs to everybody.
	Owner       *HoldOwner `json:",omitempty" level:"6"`
	CreateIndex uint64
	ModifyIndex uint64
}

// HoldOwner is the enrolled host whose own token changes a hold. The zero value stands for any other token.
type HoldOwner struct {
	Node string `json:",omitempty" level:"6"`
	Key  string `json:",omitempty" level:"6"` // of the host, which tells it from a later host with its name
}

// MayChange reports whether the owner may replace or lift a hold, if its token has the permissions. Both may be nil.
func (o *HoldOwner) MayChange(h *Hold) bool {
	return o == nil || o.Key == "" || h == nil || h.Owner == nil || h.Owner.Key == o.Key
}

// Selection describes instances. An instance must match all fields that are set. It must not be modified.
type Selection struct {
	Node     string            `json:",omitempty"`
	Service  string            `json:",omitempty"`
	Tag      string            `json:",omitempty"`
	NodeMeta map[string]string `json:",omitempty"`
	// Region and Zone are those of the instance's locality, or else of its node's.
	Region string `json:",omitempty"`
	Zone   string `json:",omitempty"`
}

// Limits of a hold. The check of each held instance repeats the reason and the selection.
const (
	maxHoldReason    = 256
	maxSelectionText = 1024
)

// Validate returns an Invalid error for a selection that is empty, too long or not printable.
func (s *Selection) Validate() error {
	for key := range s.NodeMeta {
		if key == "" {
			return Errorf(Invalid, "NodeMeta: a key is empty")
		}
	}
	texts := slices.Concat([]string{s.Node, s.Service, s.Tag, s.Region, s.Zone}, slices.Collect(maps.Keys(s.NodeMeta)), slices.Collect(maps.Values(s.NodeMeta)))
	switch text := s.String(); {
	case text == "":
		return Errorf(Invalid, "the selection is empty: name a node, service, tag, node meta, region or zone")
	case len(text) > maxSelectionText:
		return Errorf(Invalid, "the selection has %d bytes, the limit is %d", len(text), maxSelectionText)
	case slices.ContainsFunc(texts, HasControl):
		return Errorf(Invalid, "the selection has a control character")
	}
	return nil
}

// Validate returns an Invalid error for a malformed selection or reason.
func (h *Hold) Validate() error {
	if len(h.Reason) > maxHoldReason || HasControl(h.Reason) {
		return Errorf(Invalid, "Reason: %.40q is over %d bytes or has a control character", h.Reason, maxHoldReason)
	}
	return h.Selection.Validate()
}

// String returns text such as `service=web meta.rack="r 1"`. Selections have the same text if they differ at most in the
// case of node, service and tag. The text is stored, so its form must not change.
func (s *Selection) String() string {
	var parts []string
	add := func(name, value string) {
		if value != "" {
			parts = append(parts, name+"="+quoteIfNeeded(value))
		}
	}
	add("node", Fold(s.Node))
	add("service", Fold(s.Service))
	add("tag", Fold(s.Tag))
	for _, key := range slices.Sorted(maps.Keys(s.NodeMeta)) {
		parts = append(parts, "meta."+quoteIfNeeded(key)+"="+quoteIfNeeded(s.NodeMeta[key]))
	}
	add("region", s.Region)
	add("zone", s.Zone)
	return strings.Join(parts, " ")
}

// quoteIfNeeded quotes text that could be read as several words. It uses no Unicode tables, which change with Go.
func quoteIfNeeded(text string) string {
	if text == "" || strings.ContainsAny(text, ` ="\`) {
		return strconv.QuoteToASCII(text)
	}
	return text
}

// Matches reports whether the selection includes an instance on its node.
func (s *Selection) Matches(n *Node, i *Instance) bool {
	if s.Node != "" && !EqualFold(s.Node, n.Name) || s.Service != "" && !EqualFold(s.Service, i.Name) {
		return false
	}
	// A claim counts as the tag. Otherwise a held instance would lose an exclusive tag to its rival, and with it the hold.
	if s.Tag != "" && !i.HasTag(s.Tag) && i.TagRule(s.Tag).ClaimIndex == 0 {
		return false
	}
	for key, want := range s.NodeMeta {
		if value, has := n.Meta[key]; !has || value != want {
			return false
		}
	}
	at := (&Entry{Node: n, Instance: i}).Locality()
	return (s.Region == "" || s.Region == at.Region) && (s.Zone == "" || s.Zone == at.Zone)
}

// Require returns an error unless a caller has an access level on all that the selection can match, now or later. As
// for maintenance at an agent, that is the service if it names one, or else the node. Any other selection needs all
// services and all nodes.
func (s *Selection) Require(who acl.Caller, level acl.Level) error {
	switch {
	case s.Service != "" && s.Node != "":
		return cmp.Or(who.Require(acl.Service, level, s.Service), who.Require(acl.Node, acl.Read, s.Node))
	case s.Service != "":
		return who.Require(acl.Service, level, s.Service)
	case s.Node != "":
		return who.Require(acl.Node, level, s.Node)
	}
	return cmp.Or(who.RequireBelow(acl.Service, level, ""), who.RequireBelow(acl.Node, level, ""))
}

// Limits of the number of holds. The reserve is for those that name neither a node nor a service, so that the owner of
// one service cannot keep an operator from emptying a zone.
const (
	maxHolds    = 1024
	holdReserve = 64
)

// Limits of the holds that a token for one node or one service can set. A hold that names both counts for the service.
const (
	maxNodeHolds    = 16
	maxServiceHolds = 64
)

// RequireRoom returns a TooLarge error if a new hold with the selection would exceed a limit.
func (s *Selection) RequireRoom(holds iter.Seq[*Hold]) error {
	limit, all, alike := maxHolds, 0, 0
	for h := range holds {
		all++
		if EqualFold(h.Selection.Service, s.Service) && (s.Service != "" || EqualFold(h.Selection.Node, s.Node)) {
			alike++
		}
	}
	switch {
	case s.Service == "" && s.Node == "":
		limit += holdReserve
	case s.Service != "" && alike >= maxServiceHolds:
		return Errorf(TooLarge, "service %q has %d holds, which is the limit; lift some", s.Service, alike)
	case s.Service == "" && alike >= maxNodeHolds:
		return Errorf(TooLarge, "node %q has %d holds, which is the limit; lift some", s.Node, alike)
	}
	if all >= limit {
		return Errorf(TooLarge, "there are %d holds, which is the limit; lift some", all)
	}
	return nil
}

// CheckOfHolds returns the check that the holds give an instance, or nil. Its notes describe the first hold that selects
// the instance. They are replicated, so their form may change only with a level.
func CheckOfHolds(holds iter.Seq[*Hold], e Entry) *Check {
	var first *Hold
	matches := 0
	for h := range holds {
		if h.Selection.Matches(e.Node, e.Instance) {
			first, matches = cmp.Or(first, h), matches+1
		}
	}
	if first == nil {
		return nil
	}
	notes := cmp.Or(first.Reason, "No reason was given") + " (hold on " + first.ID
	if !first.Until.IsZero() {
		notes += " until " + first.Until.UTC().Format(time.RFC3339)
	}
	if matches > 1 {
		notes += fmt.Sprintf(", and %d more", matches-1)
	}
	return &Check{
		Node: e.Node.Name, ID: HoldCheckID(e.Instance.ID), ServiceID: e.Instance.ID, Name: "Maintenance Hold",
		Status: Critical, Type: string(Maintenance), Notes: notes + ")",
	}
}

// HoldEffect is what a hold does to one service.
type HoldEffect struct {
	Service string
	Nodes   []string // of the selected instances, sorted
	// Selected counts the instances that the hold selects. Healthy counts the healthy ones among them, and Left the
	// healthy ones that it does not select.
	Selected, Healthy, Left int
	// Kept and KeptAfter count the service's critical instances that a guard keeps, without and with the hold.
	Kept, KeptAfter int
	Roles           []string // the tags of rules that lose all their holders, sorted
}

// TakesLastHealthy reports whether the service loses its last healthy instance.
func (e HoldEffect) TakesLastHealthy() bool { return e.Healthy > 0 && e.Left == 0 }

// TakesLastKept reports whether the hold empties a name that a guard keeps.
func (e HoldEffect) TakesLastKept() bool { return e.Kept > 0 && e.KeptAfter+e.Left == 0 }
