package dnssec

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/zonekeys"
)

// Keys are the parsed keys of the zones. On client agents they have no private part.
type Keys struct {
	set    *zonekeys.Set
	keys   []key
	active int
}

// key is one key. Its tag depends on whether it is revoked.
type key struct {
	record  dns.DNSKEY // without an owner
	tag     uint16
	id      keyID
	private crypto.Signer // nil on client agents
}

// keyID tells keys apart. A key tag cannot do that, because it has only 16 bits and two keys may have the same one.
type keyID uint64

func idOf(public []byte) keyID {
	sum := sha256.Sum256(public)
	return keyID(binary.BigEndian.Uint64(sum[:]))
}

const flagsOfKey = dns.ZONE | dns.SEP

// NewKey generates an ECDSA P-256 key.
func NewKey(now time.Time) (zonekeys.Key, error) { return firstThatCanSign(generateKey, now) }

func firstThatCanSign(generate func(time.Time) (zonekeys.Key, error), now time.Time) (zonekeys.Key, error) {
	for {
		key, err := generate(now)
		if err != nil || canSign(key) {
			return key, err
		}
	}
}

// canSign reports whether a key can sign, now and after its revocation. miekg/dns refuses to sign with the tag 0.
func canSign(key zonekeys.Key) bool {
	return !slices.Contains(key.Tags(), 0)
}

func generateKey(now time.Time) (zonekeys.Key, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return zonekeys.Key{}, fmt.Errorf("make a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return zonekeys.Key{}, fmt.Errorf("encode a key: %w", err)
	}
	point, err := private.PublicKey.Bytes()
	if err != nil {
		return zonekeys.Key{}, fmt.Errorf("encode a key: %w", err)
	}
	// RFC 6605 omits the byte that marks an uncompressed point.
	return zonekeys.Key{Created: now, Public: point[1:], Private: der}, nil
}

func parsePrivate(der []byte) (*ecdsa.PrivateKey, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, errors.New("the private key is not in PKCS #8") // the parser's error could reveal key material
	}
	private, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || private.Curve != elliptic.P256() {
		return nil, errors.New("the private key is not one of ECDSA P-256")
	}
	return private, nil
}

// Load parses a set of keys.
func Load(set *zonekeys.Set) (*Keys, error) {
	k := &Keys{set: set, active: -1}
	for i, from := range set.Keys {
		one := key{record: dns.DNSKEY{
			Hdr:   dns.RR_Header{Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET, Ttl: uint32(set.TTL() / time.Second)},
			Flags: flagsOfKey, Protocol: 3, Algorithm: dns.ECDSAP256SHA256, PublicKey: base64.StdEncoding.EncodeToString(from.Public),
		}}
		if from.State == zonekeys.Revoked {
			one.record.Flags |= dns.REVOKE
		}
		one.tag, one.id = from.Tag(), idOf(from.Public)
		if len(from.Private) > 0 {
			private, err := parsePrivate(from.Private)
			if err != nil {
				return nil, fmt.Errorf("key %d: %w", one.tag, err)
			}
			one.private = private
		}
		if from.State == zonekeys.Active {
			k.active = i
		}
		k.keys = append(k.keys, one)
	}
	if k.active < 0 {
		return nil, errors.New("no key is active")
	}
	return k, nil
}

// Records returns the DNSKEY records of a zone.
func (k *Keys) Records(zone string) []dns.RR {
	out := make([]dns.RR, len(k.keys))
	for i := range k.keys {
		out[i] = k.keys[i].at(zone)
	}
	return out
}

func (k *key) at(zone string) *dns.DNSKEY {
	record := k.record
	record.Hdr.Name = zone
	return &record
}

// Anchor is a trust anchor for resolvers.
type Anchor struct {
	Zone   string
	Tag    uint16
	State  zonekeys.State
	DS     string // the data of the DS record: tag, algorithm, digest type, digest
	DNSKEY string // the data of the DNSKEY record
}

// Anchors returns a zone's trust anchors, one per key that is not revoked.
func (k *Keys) Anchors(zone string) []Anchor {
	var out []Anchor
	for i := range k.keys {
		state := k.set.Keys[i].State
		if state == zonekeys.Revoked {
			continue
		}
		record := k.keys[i].at(zone)
		ds := record.ToDS(dns.SHA256)
		out = append(out, Anchor{
			Zone: zone, Tag: k.keys[i].tag, State: state,
			DS:     fmt.Sprintf("%d %d %d %s", ds.KeyTag, ds.Algorithm, ds.DigestType, ds.Digest),
			DNSKEY: fmt.Sprintf("%d %d %d %s", record.Flags, record.Protocol, record.Algorithm, record.PublicKey),
		})
	}
	return out
}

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
