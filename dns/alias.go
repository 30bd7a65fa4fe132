package dns

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
)

// MaxAliases is the longest CNAME chain that is followed.
const MaxAliases = 8

// alias answers with a CNAME. If the target is in our zones, the answer includes the target's records, and the rcode is
// that of the last name in the chain (RFC 6604).
func (l *lookup) alias(target string, ttl uint32, qtype uint16) Answer {
	cname := &dns.CNAME{Hdr: header(l.name, dns.TypeCNAME, ttl), Target: target}
	a := Answer{Authoritative: true, Answer: []dns.RR{cname}}
	if qtype == dns.TypeCNAME || qtype == dns.TypeANY {
		return a
	}
	follow, ours := l.follower(target)
	switch {
	case !ours:
		a.Outside = target
	case follow == nil:
		a.Reason = Reason{Kind: AliasLoop, Subject: target}
	default:
		end := follow(qtype)
		end.Answer = append(a.Answer, end.Answer...)
		return end
	}
	return a
}

// follower reports whether a name is in our zones, and returns a function that looks it up. The function is nil if the
// CNAME chain loops or is too long.
func (l *lookup) follower(name string) (look func(qtype uint16) Answer, ours bool) {
	labels := splitName(name)
	z := l.zoneOf(labels)
	if z == nil {
		return nil, false
	}
	visited := append(slices.Clone(l.visited), catalog.Fold(l.name))
	if len(visited) >= MaxAliases || slices.Contains(visited, catalog.Fold(name)) {
		return nil, true
	}
	return func(qtype uint16) Answer {
		next := l.in(z, labels, name)
		next.visited = visited
		return next.answer(labels, qtype)
	}, true
}
