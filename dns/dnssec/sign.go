package dnssec

import (
	"errors"
	"time"

	"github.com/miekg/dns"
)

const (
	// Validity is how long a signature is valid. An on-path attacker can replay an old answer for that long. A client
	// agent that loses all servers can use its cached signatures for at least half of it.
	Validity = 4 * 24 * time.Hour
	// clockSkew is how far a resolver's clock may be behind ours.
	clockSkew = time.Hour
)

var errNoPrivate = errors.New("this agent has no private key")

// Sign signs an RRset with the active key, or with all keys if it is the DNSKEY set. The records must have the same
// owner, type and TTL. Names must be spelled as they will be sent, in lower case below the zone.
func (k *Keys) Sign(set []dns.RR, zone string, now time.Time) ([]dns.RR, error) {
	head := set[0].Header()
	name := head.Name
	set = withLiteralOwner(set)
	var out []dns.RR
	for i := range k.keys {
		if i != k.active && head.Rrtype != dns.TypeDNSKEY {
			continue
		}
		if k.keys[i].private == nil {
			return nil, errNoPrivate
		}
		sig := &dns.RRSIG{
			Hdr:       dns.RR_Header{Name: name, Rrtype: dns.TypeRRSIG, Class: dns.ClassINET, Ttl: head.Ttl},
			Algorithm: dns.ECDSAP256SHA256, KeyTag: k.keys[i].tag, SignerName: zone,
			Inception: uint32(now.Add(-clockSkew).Unix()), Expiration: uint32(now.Add(Validity).Unix()),
		}
		if err := sig.Sign(k.keys[i].private, set); err != nil {
			return nil, err
		}
		sig.Hdr.Name = name
		out = append(out, sig)
	}
	return out, nil
}

// withLiteralOwner escapes a leading asterisk in the owner. miekg/dns would otherwise sign a name like "*web.consul."
// as a wildcard.
func withLiteralOwner(set []dns.RR) []dns.RR {
	name := set[0].Header().Name
	if len(name) < 2 || name[0] != '*' || name[1] == '.' {
		return set
	}
	out := make([]dns.RR, len(set))
	for i, rr := range set {
		out[i] = dns.Copy(rr)
		out[i].Header().Name = `\042` + name[1:]
	}
	return out
}
