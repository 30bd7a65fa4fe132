package dns

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
	"muster/dns/dnssec"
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

// errNoSignature means that a signature is not cached and cannot be made here.
var errNoSignature = errors.New("the signature is not kept")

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
	if Fit(m, dns.MaxMsgSize-signatureSpace) {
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
