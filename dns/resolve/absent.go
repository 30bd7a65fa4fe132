package resolve

import (
	"slices"
	"strings"
	"unsafe"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/dynamic"
	"muster/catalog/health"
	"muster/catalog/state"
)

// neverExists returns the reason if a name of this form cannot exist in any catalog.
func (q request) neverExists() (why Reason, ok bool) {
	switch q.form {
	case formMesh:
		return Reason{Kind: NoMesh}, true
	case formNone:
		return Reason{Kind: BadName}, true
	}
	return Reason{}, false
}

// isSRVAncestor reports whether the name always exists because RFC 2782 names can be below it. These are _tcp.service,
// _TAG.service and _ANY.query.
func (q request) isSRVAncestor() bool {
	if q.form == formPrepared {
		return !q.noAlias && q.label[0] == '_' && strings.IndexByte(q.label, '.') < 0
	}
	return q.form == formService && q.tag == "" && !q.srvOnly && q.service != "" && q.service[0] == '_'
}

// permits reports whether the token may read the rows that decide whether the name exists.
func (a *Access) permits(q request) bool {
	switch q.form {
	case formService, formInstance:
		return a.canRead(acl.Service, q.service)
	case formNode:
		return a.canRead(acl.Node, q.node)
	}
	return true
}

// NameIndex lets [Resolver.Absent] answer without scanning all nodes or instances. The zero value is ready to use. It
// belongs to one goroutine and one catalog lineage.
type NameIndex struct {
	below  nodeSuffixes
	tags   serviceTags
	labels [16]string // scratch space; a name with more labels below the origin gets a full lookup
}

// Absent reports whether a name certainly does not exist, and if so in which zone and why. The reason is the one that
// Resolve would give. If ok is false the name may or may not exist.
//
// The name is lower case. It and the origin are in wire format. The reason may share memory with the name. Absent
// allocates nothing once the index is built, and its result is valid only for this view.
func (r *Resolver) Absent(name []byte, v View, index *NameIndex) (origin string, why Reason, ok bool) {
	z, labels := r.splitZone(name, index.labels[:0])
	if len(labels) == 0 || z.reverse || z.static.has(name[:len(name)-len(z.wire)]) {
		return "", Reason{}, false
	}
	if last := labels[len(labels)-1]; last == serverLabel || last == mailboxLabel {
		return "", Reason{}, false // the SOA record would be compressed against this name, so no template fits
	}
	if s := v.Snapshot; s.RecordsIndex() > 0 && s.HasRecords(dynamic.MakeName(labels, false)) {
		return "", Reason{}, false
	}
	why, ok = r.absentInCatalog(parseName(labels), v, index)
	return z.wire, why, ok
}

// Outside reports whether a name is outside our zones whatever the catalog holds. It is false for names in arpa, where
// that takes a lookup. The name is lower case and in wire format. Outside allocates nothing.
func (r *Resolver) Outside(name []byte) bool {
	for ; name[0] != 0; name = name[1+name[0]:] {
		if string(name) == "\x04arpa\x00" || slices.ContainsFunc(r.zones, func(z *zone) bool { return string(name) == z.wire }) {
			return false
		}
	}
	return true
}

// InDomains reports whether a name is in one of our domains. Reverse names are not. The name is lower case and in wire
// format. InDomains allocates nothing.
func (r *Resolver) InDomains(name []byte) bool {
	for ; name[0] != 0; name = name[1+name[0]:] {
		for _, z := range r.zones {
			if string(name) == z.wire {
				return !z.reverse
			}
		}
	}
	return false
}

// splitZone returns the zone of a lower-case name in wire format, and appends the labels below the origin to into. The
// labels share the name's memory. It returns nothing if no zone matches or into is too small.
func (r *Resolver) splitZone(name []byte, into []string) (*zone, []string) {
	for at := 0; name[at] != 0; {
		for _, z := range r.zones {
			if string(name[at:]) == z.wire { // the first match is the longest
				return z, into
			}
		}
		if len(into) == cap(into) {
			break
		}
		size := int(name[at])
		into = append(into, unsafe.String(&name[at+1], size))
		at += 1 + size
	}
	return nil, nil
}

// absentInCatalog reports whether the catalog certainly does not have a name, and why. It must agree with fromCatalog.
// It reads only names and tags, so it allocates nothing and needs no watch.
func (r *Resolver) absentInCatalog(q request, v View, index *NameIndex) (why Reason, ok bool) {
	if q.span != spanNone {
		return Reason{}, false
	}
	if !r.cfg.isLocal(q) {
		return Reason{Kind: UnknownDatacenter, Subject: q.dc}, !v.knows(q.dc)
	}
	if why, ok := q.neverExists(); ok {
		return why, true
	}
	if !v.Access.permits(q) {
		return Reason{}, false
	}
	s := v.Snapshot
	switch q.form {
	case formService:
		if s.HasService(q.service) {
			return Reason{Kind: UnknownTag, Subject: q.tag}, q.tag != "" && !index.tags.mightExist(s, q.service, q.tag) && v.Access.Unrestricted()
		}
		return Reason{Kind: UnknownService, Subject: q.service}, !q.isSRVAncestor()
	case formInstance:
		return Reason{Kind: UnknownInstance, Subject: q.label}, !s.HasService(q.service)
	case formPrepared:
		return Reason{Kind: NoPreparedQuery}, !q.isSRVAncestor() && !s.HasPreparedQuery(q.query) && !s.HasPreparedQueryBelow(q.label) &&
			(q.stem == "" || !s.HasPreparedQueryBelow(q.stem))
	case formNode:
		return Reason{Kind: UnknownNode, Subject: q.node}, s.Node(q.node) == nil && !index.below.has(s, q.node)
	}
	return Reason{}, false
}

// nodeSuffixes answers whether a name has nodes below it; node names may have several labels. The catalog has to scan
// all nodes for that. So after a few scans, all suffixes are collected and used until a node changes.
type nodeSuffixes struct {
	moment   state.Generation // when changed was last checked
	changed  <-chan struct{}  // closed when a node changes; nil if nothing is collected
	scans    int
	suffixes map[string]struct{} // lower-case suffixes of node names
}

// maxScans is the number of scans that cost about as much as collecting the suffixes.
const maxScans = 16

// has is HasNodeBelow for a lower-case name.
func (n *nodeSuffixes) has(s *state.Snapshot, name string) bool {
	if now := s.Generation(); now != n.moment {
		n.moment = now
		select {
		case <-n.changed:
			n.changed, n.suffixes, n.scans = nil, nil, 0
		default:
		}
	}
	if n.changed == nil {
		if n.scans++; n.scans < maxScans {
			return s.HasNodeBelow(name)
		}
		n.collect(s)
	}
	return has(n.suffixes, name)
}

func (n *nodeSuffixes) collect(s *state.Snapshot) {
	nodes, queryIndex := s.Nodes()
	n.changed, n.suffixes = queryIndex.Changed, map[string]struct{}{}
	for _, node := range nodes {
		addSuffixes(n.suffixes, catalog.Fold(node.Name))
	}
}

const (
	// tagSets is the number of services whose tags are cached, and maxTags the limit per service. Together they take at
	// most about 5 MiB.
	tagSets, maxTags = 64, 1024
)

// serviceTags caches the tags of services, so that a query with an unknown tag need not scan all instances.
type serviceTags struct{ sets [tagSets]*tagSet }

// tagSet holds the lower-case tags of all instances of a service, healthy or not.
type tagSet struct {
	service  string
	moment   state.Generation // when changed was last checked
	changed  <-chan struct{}  // closed when the service changes
	many     bool             // over maxTags; the maps are nil
	tags     map[string]struct{}
	suffixes map[string]struct{} // suffixes of dotted tags, which are empty non-terminals
}

// mightExist reports false if a service name with this tag part certainly does not exist; see [health.TagMatcher]. Both
// arguments are lower case.
func (t *serviceTags) mightExist(s *state.Snapshot, service, tag string) bool {
	set := t.of(s, service)
	if set.many || has(set.tags, tag) || has(set.suffixes, tag) {
		return true
	}
	for label := range strings.SplitSeq(tag, ".") {
		if !has(set.tags, label) {
			return false
		}
	}
	return true // each label is a tag of some instance, and one may have them all
}

func has(set map[string]struct{}, name string) bool {
	_, has := set[name]
	return has
}

// of returns the tags of a service.
func (t *serviceTags) of(s *state.Snapshot, service string) *tagSet {
	at := uint(0)
	for i := range len(service) {
		at = 31*at + uint(service[i])
	}
	set := &t.sets[at%tagSets]
	if *set == nil || (*set).service != service || !(*set).valid(s) {
		*set = newTagSet(s, strings.Clone(service))
	}
	return *set
}

// valid reports whether the service is unchanged.
func (t *tagSet) valid(s *state.Snapshot) bool {
	if now := s.Generation(); now != t.moment {
		select {
		case <-t.changed:
			return false
		default:
		}
		t.moment = now
	}
	return true
}

func newTagSet(s *state.Snapshot, service string) *tagSet {
	t := &tagSet{service: service, moment: s.Generation(), changed: s.ServiceIndex(service).Changed, tags: map[string]struct{}{}, suffixes: map[string]struct{}{}}
	for _, i := range s.InstancesOf(service) {
		for tag := range health.Selectors(i) {
			tag = catalog.Fold(tag)
			t.tags[tag] = struct{}{}
			addSuffixes(t.suffixes, tag)
		}
		if len(t.tags)+len(t.suffixes) > maxTags {
			t.many, t.tags, t.suffixes = true, nil, nil
			break
		}
	}
	return t
}

// addSuffixes adds the part after each dot in a name.
func addSuffixes(ends map[string]struct{}, name string) {
	for {
		_, after, dotted := strings.Cut(name, ".")
		if !dotted {
			return
		}
		ends[after], name = struct{}{}, after
	}
}
