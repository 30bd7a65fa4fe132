package dns

import (
	"strings"
	"unsafe"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/dynamic"
)

// nowhere returns why a name of this form exists in no catalog. It is not ok when the catalog has to say.
func (q request) nowhere() (why Reason, ok bool) {
	switch q.form {
	case formMesh:
		return Reason{Kind: NoMesh}, true
	case formNone:
		return Reason{Kind: BadName}, true
	}
	return Reason{}, false
}

// ancestor reports whether the name exists for the sake of those below it, whatever the catalog has:
// _tcp.service, _TAG.service and _ANY.query are the ancestors of RFC 2782 names.
func (q request) ancestor() bool {
	if q.form == formPrepared {
		return !q.noAlias && q.label[0] == '_' && strings.IndexByte(q.label, '.') < 0
	}
	return q.form == formService && q.tag == "" && !q.srvOnly && q.service != "" && q.service[0] == '_'
}

// permits reports whether what decides about a name may be read.
func (a *Access) permits(q request) bool {
	switch q.form {
	case formService, formInstance:
		return a.may(acl.Service, q.service)
	case formNode:
		return a.may(acl.Node, q.node)
	}
	return true
}

// collected is what is made of the catalog when names are asked for that it would take too long to look for.
type collected struct {
	below  nodeSuffixes
	tags   serviceTags
	labels [16]string // scratch space; a name with more labels below the origin gets a full lookup
}

// Absent reports whether a name certainly does not exist, and if so in which zone and why. The reason is the one that
// Resolve would give. If ok is false the name may or may not exist.
//
// The name is lower case. It and the origin are in wire format. The reason may share memory with the name. Absent
// allocates nothing once the index is built, and its result is valid only for this view.
func (r *Resolver) Absent(name []byte, v View, index *collected) (origin string, why Reason, ok bool) {
	z, labels := r.below(name, index.labels[:0])
	if len(labels) == 0 || z.reverse || z.static.has(name[:len(name)-len(z.wire)]) {
		return "", Reason{}, false
	}
	if last := labels[len(labels)-1]; last == serverLabel || last == mailboxLabel {
		return "", Reason{}, false // the SOA record would be compressed against this name, so no template fits
	}
	if s := v.Snapshot; s.RecordsIndex() > 0 && s.HasRecords(dynamic.MakeName(labels, false)) {
		return "", Reason{}, false
	}
	why, ok = r.absent(parseName(labels), v, index)
	return z.wire, why, ok
}

// below returns the zone that owns a name, folded and in wire form, and appends to into the labels of the name below the
// zone's origin, in the name's own memory. There are none when no zone does, or when they are more than into has room for.
func (r *Resolver) below(name []byte, into []string) (*zone, []string) {
	for at := 0; name[at] != 0; {
		for _, z := range r.zones {
			if string(name[at:]) == z.wire { // the first to be met is the longest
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

// absent returns why a name below a domain of ours, where nothing is configured, does
// not exist. It says what derived would and asks the catalog for names and tags alone, which
// takes no memory of its own and leaves nothing to be watched. It is not ok when that does not settle it.
func (r *Resolver) absent(q request, v View, made *collected) (why Reason, ok bool) {
	if q.dc != "" && !catalog.EqualFold(q.dc, r.cfg.Datacenter) {
		return Reason{Kind: UnknownDatacenter, Subject: q.dc}, !v.knows(q.dc)
	}
	if why, ok := q.nowhere(); ok {
		return why, true
	}
	if !v.Access.permits(q) {
		return Reason{}, false
	}
	s := v.Snapshot
	switch q.form {
	case formService:
		if s.HasService(q.service) {
			return Reason{Kind: UnknownTag, Subject: q.tag}, q.tag != "" && !made.tags.might(s, q.service, q.tag) && v.Access.open()
		}
		return Reason{Kind: UnknownService, Subject: q.service}, !q.ancestor()
	case formInstance:
		return Reason{Kind: UnknownInstance, Subject: q.label}, !s.HasService(q.service)
	case formPrepared:
		return Reason{Kind: NoPreparedQuery}, !q.ancestor() && !s.HasPreparedQuery(q.query) && !s.HasPreparedQueryBelow(q.label) &&
			(q.stem == "" || !s.HasPreparedQueryBelow(q.stem))
	case formNode:
		return Reason{Kind: UnknownNode, Subject: q.node}, s.Node(q.node) == nil && !made.below.has(s, q.node)
	}
	return Reason{}, false
}
