package dns

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/dnssec"
)

// deny adds the signed proof that a name or a type does not exist.
func (s *Signer) deny(name string, qtype uint16, a *Answer) error {
	z := s.Resolver.zoneOf(splitName(name))
	if z == nil {
		return nil
	}
	ttl := a.Ns[0].Header().Ttl
	var proof []dns.RR
	var err error
	synthetic := false // whether clients can invent the denied wildcard too
	if a.Rcode == dns.RcodeNameError {
		closer, encloser := s.closestEncloser(z, name)
		synthetic = z.reverse && encloser != z.origin || s.isSynthetic(z, encloser)
		proof, err = dnssec.DenyName(closer, encloser, z.origin, ttl)
	} else {
		asked := qtype
		if qtype == dns.TypeNSEC {
			asked = dns.TypeNone // the proof itself is the answer
		}
		proof = make([]dns.RR, 1)
		proof[0], err = dnssec.DenyType(name, asked, name == z.origin, ttl)
	}
	if err != nil {
		return err
	}
	soa, err := s.signSet(dnssec.Set{Records: a.Ns[:1], Zone: z.origin, AnySerial: true})
	if err != nil {
		return err
	}
	a.Ns = append(slices.Clone(soa.Records), soa.Signatures...)
	for i, rr := range proof {
		signed, err := s.signSet(dnssec.Set{Records: []dns.RR{rr}, Zone: z.origin, Synthetic: i == 0 || synthetic})
		if err != nil {
			return err
		}
		a.Ns = append(append(a.Ns, rr), signed.Signatures...)
	}
	if a.Rcode == dns.RcodeSuccess && qtype == dns.TypeNSEC {
		a.Answer, a.Ns, a.Reason = append(a.Answer, a.Ns[len(a.Ns)-2:]...), nil, Reason{}
	}
	return nil
}

// closestEncloser returns the nearest existing ancestor of a missing name, and the next closer name below it.
func (s *Signer) closestEncloser(z *zone, name string) (closer, encloser string) {
	labels := splitName(name)
	encloser = z.origin
	for i := len(labels) - len(z.labels) - 1; i > 0; i-- {
		closer = name[labels[i].at:]
		// No name has this type, so the answer only says whether the name exists.
		q := Question{Name: closer, Type: dns.TypeNULL, Signed: true}
		a := s.Resolver.resolve(q, s.View, s.Rand, nil, s.Deps)
		if a.Rcode == dns.RcodeNameError && len(a.Answer) == 0 { // with a CNAME, the name exists and only its target is missing
			return closer, encloser
		}
		encloser = closer
	}
	return name, encloser
}

// isSynthetic reports whether clients can invent existing names of this kind without limit. These are HEX.addr names
// and names that match a prepared query template.
func (s *Signer) isSynthetic(z *zone, name string) bool {
	if z.reverse || name == z.origin {
		return false
	}
	labels := splitName(name)
	switch r := parseName(texts(labels[:len(labels)-len(z.labels)])); r.form {
	case formAddr:
		return true
	case formPrepared:
		q, _ := s.View.Snapshot.FindPreparedQuery(catalog.Fold(r.query))
		return q != nil && q.Template != nil
	}
	return false
}
