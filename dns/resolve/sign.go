package resolve

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
	"muster/dns/dnssec"
	"muster/dns/internal/wire"
)

// Signing holds the DNSSEC keys of our zones. It is immutable; a change creates a new value.
type Signing struct {
	Keys *dnssec.Keys
	// Ask sends a query message to a server. It is set only on agents without private keys.
	Ask func(ctx context.Context, query []byte) (reply []byte, err error)
}

const (
	// signedSeed selects the records of a signed answer for all clients, because each distinct selection costs a
	// signature. It must be the same in all releases.
	signedSeed balance.Seed = 0x9e3779b97f4a7c15
	// maxSignedExtra limits the signed RRsets in the additional section. More would not fit a UDP reply.
	maxSignedExtra = 10
	// signatureSpace is reserved for signatures in a TCP reply.
	signatureSpace = 4 << 10
)

// Signer adds DNSSEC signatures and proofs of non-existence to one answer.
type Signer struct {
	Resolver *Resolver
	View     View
	Rand     *rand.Rand
	Deps     *Dependencies // of the answer; nil unless it will be cached
	Get      func(dnssec.Set) (*dnssec.Signed, error)

	Renew time.Time // set by Sign: when the first signature is due for renewal
}

// Sign signs the answer to a question. Records outside our zones stay unsigned.
func (s *Signer) Sign(name string, qtype uint16, udp bool, a *Answer) error {
	if a.Rcode != dns.RcodeSuccess && a.Rcode != dns.RcodeNameError || !a.Authoritative {
		return nil
	}
	denies := len(a.Ns) > 0 && a.Ns[0].Header().Rrtype == dns.TypeSOA
	if !denies {
		a.Ns = nil // dropping the optional NS records is cheaper than signing them
	}
	end := endOfAliases(name, a.Answer)
	m := &dns.Msg{Compress: true, Answer: a.Answer, Ns: a.Ns}
	if wire.Fit(m, dns.MaxMsgSize-signatureSpace) {
		a.Answer, a.Extra = m.Answer, nil
	}
	var err error
	if a.Answer, err = s.section(a.Answer, false); err != nil {
		return err
	}
	if denies {
		if err := s.deny(end, qtype, a); err != nil {
			return err
		}
	}
	if len(rrsets(a.Extra)) > maxSignedExtra {
		a.Extra = nil
	}
	a.Extra, err = s.section(a.Extra, true)
	a.Signed = true
	return err
}

// section signs the RRsets of a section. In the answer section signatures come first, so that the records at the end
// can be shuffled. In the additional section they come last, so that truncation drops them first.
func (s *Signer) section(records []dns.RR, last bool) ([]dns.RR, error) {
	out := make([]dns.RR, 0, len(records)+2)
	for _, set := range rrsets(records) {
		owner := set[0].Header().Name
		z := s.Resolver.zoneOf(splitName(owner))
		if z == nil {
			out = append(out, set...)
			continue
		}
		unifyTTL(set)
		signed, err := s.signSet(dnssec.Set{Records: set, Zone: z.origin, Synthetic: s.isSynthetic(z, owner)})
		if err != nil {
			return nil, err
		}
		if last {
			out = append(append(out, set...), signed.Signatures...)
		} else {
			out = append(append(out, signed.Signatures...), set...)
		}
	}
	return out, nil
}

func (s *Signer) signSet(set dnssec.Set) (*dnssec.Signed, error) {
	signed, err := s.Get(set)
	if err == nil && (s.Renew.IsZero() || signed.Renew.Before(s.Renew)) {
		s.Renew = signed.Renew
	}
	return signed, err
}

// endOfAliases returns the last name of the CNAME chain that starts at name.
func endOfAliases(name string, records []dns.RR) string {
	for range records {
		i := slices.IndexFunc(records, func(rr dns.RR) bool {
			return rr.Header().Rrtype == dns.TypeCNAME && catalog.EqualFold(rr.Header().Name, name)
		})
		if i < 0 {
			break
		}
		name = records[i].(*dns.CNAME).Target
	}
	return catalog.Fold(name)
}

// rrsets groups records by owner and type, in order of first appearance.
func rrsets(records []dns.RR) [][]dns.RR {
	type key struct {
		owner  string
		rrtype uint16
	}
	var out [][]dns.RR
	at := map[key]int{}
	for _, rr := range records {
		k := key{catalog.Fold(rr.Header().Name), rr.Header().Rrtype}
		i, known := at[k]
		if !known {
			i = len(out)
			at[k], out = i, append(out, nil)
		}
		out[i] = append(out[i], rr)
	}
	return out
}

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
