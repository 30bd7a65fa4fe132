package dnssec

import (
	"time"

	"github.com/miekg/dns"
)

// Learn caches the signatures in a server's own answer. Servers at state level 3 offer nothing else.
func (b *SignatureCache) Learn(k *Keys, reply *dns.Msg, now time.Time) {
	for n, section := range [][]dns.RR{reply.Answer, reply.Ns, reply.Extra} {
		for _, rr := range section {
			if !k.hasActiveTag(rr) {
				continue
			}
			sig := rr.(*dns.RRSIG)
			s := Set{Zone: sig.SignerName, Synthetic: sig.TypeCovered == dns.TypeNSEC, AnySerial: n == 1 && sig.TypeCovered == dns.TypeSOA}
			var signatures []dns.RR
			for _, rr := range section {
				switch of, isSig := rr.(*dns.RRSIG); {
				case rr.Header().Name != sig.Hdr.Name:
				case isSig && of.TypeCovered == sig.TypeCovered:
					signatures = append(signatures, rr)
				case rr.Header().Rrtype == sig.TypeCovered:
					s.Records = append(s.Records, rr)
				}
			}
			b.accept(k, s, signatures, now)
		}
	}
}
