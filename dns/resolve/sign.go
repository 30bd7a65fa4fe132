package resolve

import (
	"math/rand/v2"
	"net"
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
	"muster/dns/dnssec"
	"muster/dns/internal/wire"
)

const (
	// signedSeed selects the records of a signed answer for all clients, because each distinct selection costs a
	// signature. It must be the same in all releases.
	signedSeed balance.Seed = 0x9e3779b97f4a7c15
	// maxSignedExtra limits the signed RRsets in the additional section. More would not fit a UDP reply.
	maxSignedExtra = 10
	// signatureSpace is reserved for signatures in a TCP reply.
	signatureSpace = 4 << 10
	// maxSetSize limits an RRset that is signed or transferred. Validators and BIND cannot hold one of 64 KiB.
	maxSetSize = dns.MaxMsgSize - signatureSpace
)

// pickAddresses is pick for A and AAAA records, whose order decides which instance a client uses. A signature does not
// cover the order, so the selection of a signed answer is shuffled like any other.
func (l *lookup) pickAddresses(shares []balance.Share, q Quota) []int {
	picks := l.pick(shares, q)
	mayBeCut := len(picks)*(len(l.name)+1+wire.RecordFixed+net.IPv6len) > maxSetSize-MaxAliases*2*wire.MaxName
	if !l.signed || mayBeCut { // a set that is cut must keep the order of selection
		return picks
	}
	selected := make([]balance.Share, len(picks))
	for n, i := range picks {
		selected[n] = shares[i]
	}
	unsigned := *l
	unsigned.signed, unsigned.room = false, 0
	order := unsigned.pick(selected, Quota{Keep: len(selected)})
	for n, i := range order {
		order[n] = picks[i]
	}
	return order
}

// Signer adds DNSSEC signatures and proofs of non-existence to one answer.
type Signer struct {
	Resolver *Resolver
	View     View
	Rand     *rand.Rand
	Deps     *Dependencies // of the answer; nil unless it will be cached
	Get      func(dnssec.Set) (*dnssec.Signed, error)
}

// Sign signs the answer to a question. Records outside our zones stay unsigned.
func (s *Signer) Sign(name string, qtype uint16, a *Answer) error {
	if a.Rcode != dns.RcodeSuccess && a.Rcode != dns.RcodeNameError || !a.Authoritative {
		return nil
	}
	denies := a.denies()
	if !denies {
		a.Ns = nil // dropping the optional NS records is cheaper than signing them
	}
	end := endOfAliases(name, a.Answer)
	m := &dns.Msg{Answer: a.Answer, Ns: a.Ns} // validators check the set without compression
	if wire.Fit(m, maxSetSize) {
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

// denies reports whether the answer ends in NXDOMAIN or NODATA.
func (a *Answer) denies() bool { return len(a.Ns) > 0 && a.Ns[0].Header().Rrtype == dns.TypeSOA }

// section signs the RRsets of a section. In the answer section signatures come first, so that the records at the end
// can be shuffled. In the additional section they come last, so that truncation drops them first.
func (s *Signer) section(records []dns.RR, extra bool) ([]dns.RR, error) {
	out := make([]dns.RR, 0, len(records)+2)
	for _, set := range rrsets(records) {
		owner := set[0].Header().Name
		z := s.Resolver.zoneOf(splitName(owner))
		if z == nil {
			out = append(out, set...)
			continue
		}
		unifyTTL(set)
		signed, err := s.Get(dnssec.Set{Records: set, Zone: z.origin, Synthetic: s.isSynthetic(z, owner), Optional: extra})
		if err != nil {
			return nil, err
		}
		if extra {
			out = append(append(out, set...), signed.Signatures...)
		} else {
			out = append(append(out, signed.Signatures...), set...)
		}
	}
	return out, nil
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
	proof, err := s.proof(z, name, qtype, a)
	if err != nil {
		return err
	}
	soa, err := s.Get(dnssec.Set{Records: a.Ns[:1], Zone: z.origin, AnySerial: true})
	if err != nil {
		return err
	}
	a.Ns = append(slices.Clone(soa.Records), soa.Signatures...)
	proofAt := len(a.Ns)
	for _, set := range proof {
		signed, err := s.Get(set)
		if err != nil {
			return err
		}
		a.Ns = append(append(a.Ns, set.Records...), signed.Signatures...)
	}
	if a.Rcode == dns.RcodeSuccess && qtype == dns.TypeNSEC {
		a.Answer, a.Ns, a.Reason = append(a.Answer, a.Ns[proofAt:]...), nil, Reason{}
	}
	return nil
}

// proof returns the NSEC records for a negative answer, each as its own RRset.
func (s *Signer) proof(z *zone, name string, qtype uint16, a *Answer) ([]dnssec.Set, error) {
	ttl := a.Ns[0].Header().Ttl
	var records []dns.RR
	var err error
	synthetic := false // whether clients can invent the denied wildcard too
	if a.Rcode == dns.RcodeNameError {
		closer, encloser := s.closestEncloser(z, name)
		synthetic = z.reverse && encloser != z.origin || s.isSynthetic(z, encloser)
		records, err = dnssec.DenyName(closer, encloser, z.origin, ttl)
	} else {
		asked := qtype
		if qtype == dns.TypeNSEC {
			asked = dns.TypeNone // the proof itself is the answer
		}
		records = make([]dns.RR, 1)
		records[0], err = dnssec.DenyType(name, asked, name == z.origin, ttl)
	}
	sets := make([]dnssec.Set, len(records))
	for i, rr := range records {
		sets[i] = dnssec.Set{
			Records: []dns.RR{rr}, Zone: z.origin, Synthetic: i == 0 || synthetic,
			Denies: dns.Question{Name: name, Qtype: qtype, Qclass: dns.ClassINET},
		}
	}
	return sets, err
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
