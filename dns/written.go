package dns

import (
	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/dns/update"
)

// DynamicRecords are the records that dynamic updates added at a name.
type DynamicRecords struct {
	Records []*dynamic.Record
	// HiddenBy names the service or node that hides the records. It is empty if they are answered.
	HiddenBy string
}

// isACMEChallenge reports whether a name starts with _acme-challenge and has more labels.
func isACMEChallenge(labels []string) bool {
	return len(labels) > 1 && catalog.EqualFold(labels[0], "_acme-challenge")
}

// writable reports whether updates can write a name in a forward zone. Only such names are looked up among the dynamic
// records.
func writable(labels []string) bool { return keyword(labels) == "" || isACMEChallenge(labels) }

// catalogOwner describes the service or node that has a name, healthy or not, or returns "". It ignores ACLs, because
// clients do not see the result.
func (l *lookup) catalogOwner(q request) string {
	if q.dc != "" && !catalog.EqualFold(q.dc, l.cfg.Datacenter) {
		return "" // updates cannot write names of an existing remote datacenter
	}
	s := l.view.Snapshot
	switch q.form {
	case formService, formInstance:
		entries, changed := s.WatchEntries(q.service)
		l.snap.watch(changed)
		carries := tagMatcher(entries, q.tag)
		for _, e := range entries {
			if carries(e.Instance) {
				return "service " + q.service
			}
		}
	case formNode:
		n, changed := s.WatchNode(q.node)
		if l.snap.watch(changed); n != nil {
			return "node " + q.node
		}
	}
	return ""
}

// dynamicAnswer answers from the dynamic records at a name. ok is false if there are none or the catalog hides them.
// exists reports whether there are dynamic records at or below the name.
func (l *lookup) dynamicAnswer(n dynamic.Name, claimed func() string, qtype uint16) (a Answer, exists, ok bool) {
	if l.skipDynamic {
		return a, false, false
	}
	records, exists, changed := l.view.Snapshot.WatchRecords(n) // a CNAME may have led here from another datacenter
	l.snap.watch(changed)
	if len(records) == 0 {
		return a, exists, false
	}
	by := claimed()
	l.step.setDynamic(DynamicRecords{records, by})
	if by != "" {
		return a, true, false
	}
	out := unpackDynamic(records, l.name)
	if len(out) == 0 {
		return Failed(InternalError), true, true
	}
	return l.staticAnswer(out, qtype, "dynamic record", "the update"), true, true
}

// unpackDynamic converts stored dynamic records to miekg/dns records with the given owner.
func unpackDynamic(records []*dynamic.Record, name string) []dns.RR {
	var out []dns.RR
	for _, r := range records {
		if rr, err := update.RR(r, name); err == nil { // the same library packed it
			out = append(out, rr)
		}
	}
	return out
}

func (s *Step) setDynamic(w DynamicRecords) {
	if s != nil {
		s.Written = w
	}
}
