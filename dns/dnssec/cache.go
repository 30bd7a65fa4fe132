package dnssec

import (
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// SignatureCache caches signatures by the content of the RRset, and limits the CPU time spent on signing. An RRset that
// changes and changes back finds its old signatures. It is safe for concurrent use.
type SignatureCache struct {
	// Correction returns what to add to this machine's time if most servers say that it is wrong. It may be nil. Set it
	// before the first use.
	Correction func() time.Duration

	mu              sync.Mutex
	known           generations // RRsets from the catalog or the configuration
	synthetic       generations // RRsets that clients can invent
	knownBudget     cpuBudget
	syntheticBudget cpuBudget
	unsaved         bool // signatures were added since the last Save
}

// The cache sizes in RRsets. Each takes about 600 bytes.
const (
	maxKnown     = 1 << 15
	maxSynthetic = 1 << 12
)

// NewSignatureCache returns an empty cache. Signing may use half of the processors' time for known RRsets, and an
// eighth for synthetic ones.
func NewSignatureCache(processors int) *SignatureCache {
	return &SignatureCache{
		known:           generations{capacity: maxKnown},
		synthetic:       generations{capacity: maxSynthetic},
		knownBudget:     cpuBudget{share: float64(processors) / 2},
		syntheticBudget: cpuBudget{share: float64(processors) / 8},
	}
}

// ErrBusy means that the CPU budget for signing is exhausted.
var ErrBusy = errors.New("too many signatures are requested")

// Set is an RRset to be signed.
type Set struct {
	Records []dns.RR // of one owner, type and TTL
	Zone    string
	// Synthetic marks RRsets that clients can invent without limit.
	Synthetic bool
	// AnySerial is for the SOA record of a negative answer. Only its TTLs matter there, so a cached record with an
	// older serial may be used.
	AnySerial bool
	// Denies is the question that an NSEC record answers.
	Denies dns.Question
	// Optional marks an RRset of the additional section. An answer is valid without its signature.
	Optional bool
}

// Signed is a record set with its signatures.
type Signed struct {
	Records, Signatures []dns.RR
	Renew               time.Time // when new signatures should be made
	begins, expires     time.Time
	signer              keyID // 0 for the DNSKEY set, and if an older release saved the signatures
}

// Lookup returns the RRset with its cached signatures, or nil if there are no valid ones.
func (b *SignatureCache) Lookup(k *Keys, s Set, now time.Time) *Signed {
	id, err := s.Key()
	if err != nil {
		return nil
	}
	b.mu.Lock()
	found := b.known.find(id)
	if found == nil {
		found = b.synthetic.find(id)
	}
	b.mu.Unlock()

	correction := b.correction()
	now = now.Add(correction)

	// If the clock was ahead when they were made, the signatures are not valid yet.
	if found == nil || !k.signedByActive(found) || now.Before(found.begins) || !now.Before(found.expires) {
		return nil
	}

	of := found.byLocalClock(correction)
	if !s.AnySerial {
		of.Records = s.Records
	}
	return of
}

// Admits reports whether there is budget to start an answer that needs a synthetic RRset signed. It is cheap.
func (b *SignatureCache) Admits(now time.Time) bool { return b.syntheticBudget.admits(now) }

// Sign returns the RRset with cached signatures, or with new ones if those are missing or due for renewal.
func (b *SignatureCache) Sign(k *Keys, s Set, now time.Time) (*Signed, error) {
	kept := b.Lookup(k, s, now)
	if kept != nil && now.Before(kept.Renew) {
		return kept, nil
	}
	from := &b.knownBudget
	if s.Synthetic {
		from = &b.syntheticBudget
	}
	reserved, ok := from.take(now)
	if !ok {
		if kept != nil {
			return kept, nil
		}
		return nil, ErrBusy
	}
	correction := b.correction()
	began := time.Now()
	signatures, err := k.Sign(s.Records, s.Zone, now.Add(correction))
	from.took(reserved, time.Since(began))
	if err != nil {
		return nil, err
	}

	signed, err := b.store(k, s, signatures)
	if err != nil {
		return nil, err
	}
	return signed.byLocalClock(correction), nil
}

func (b *SignatureCache) store(k *Keys, s Set, signatures []dns.RR) (*Signed, error) {
	id, err := s.Key()
	if err != nil {
		return nil, err
	}
	of := newSigned(s.Records, signatures, k.signerOf(s))
	kept := *of
	if !s.AnySerial {
		kept.Records = nil // the key identifies them
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.partition(s.Synthetic).store(id, &kept)
	b.unsaved = true
	return of, nil
}

// newSigned takes RRSIG records. Several are those of the DNSKEY set, which all keys sign.
func newSigned(records, signatures []dns.RR, signer keyID) *Signed {
	of := &Signed{Records: records, Signatures: signatures, signer: signer}
	for _, rr := range signatures {
		sig := rr.(*dns.RRSIG)
		// Signature times are modulo 2^32 seconds (RFC 4034 section 3.1.5). These are our own and recent, so wraparound
		// is ignored.
		begins, ends := time.Unix(int64(sig.Inception), 0), time.Unix(int64(sig.Expiration), 0)
		if of.expires.IsZero() || ends.Before(of.expires) {
			of.expires, of.Renew = ends, begins.Add(ends.Sub(begins)/2)
		}
		if begins.After(of.begins) {
			of.begins = begins
		}
	}
	return of
}

// signerOf returns the key that signs an RRset, or 0 for the DNSKEY set. All keys sign that set, so its signatures stay
// valid when another of them becomes active.
func (k *Keys) signerOf(s Set) keyID {
	if s.Records[0].Header().Rrtype == dns.TypeDNSKEY {
		return 0
	}
	return k.keys[k.active].id
}

// signedByActive reports whether the active key has signed a cached RRset. If the cache does not know the signer, a
// signature with the active key's tag is enough.
func (k *Keys) signedByActive(s *Signed) bool {
	if s.signer == 0 {
		return slices.ContainsFunc(s.Signatures, k.hasActiveTag)
	}
	return s.signer == k.keys[k.active].id
}

// hasActiveTag reports whether a record is a signature that the active key may have made.
func (k *Keys) hasActiveTag(rr dns.RR) bool {
	sig, ok := rr.(*dns.RRSIG)
	return ok && sig.KeyTag == k.keys[k.active].tag
}

func (b *SignatureCache) partition(synthetic bool) *generations {
	if synthetic {
		return &b.synthetic
	}
	return &b.known
}

// generations is an approximate LRU cache. When the young map is full it replaces the old one. A hit in the old map
// copies the entry to the young one.
type generations struct {
	capacity   int // entries in both maps
	young, old map[SetKey]*Signed
}

func (g *generations) find(at SetKey) *Signed {
	if s := g.young[at]; s != nil {
		return s
	}
	s := g.old[at]
	if s != nil {
		g.store(at, s)
	}
	return s
}

func (g *generations) store(at SetKey, s *Signed) {
	if g.young == nil || len(g.young) >= g.capacity/2 {
		g.old, g.young = g.young, make(map[SetKey]*Signed)
	}
	g.young[at] = s
}

// cpuBudget is a token bucket for the time spent on signing. It uses measured durations, so a slow or busy machine
// makes fewer signatures.
type cpuBudget struct {
	share float64 // refill rate in processors; may exceed 1

	mu   sync.Mutex
	left time.Duration
	last time.Time
	each time.Duration // moving average of a signature's duration

	admitted time.Time // last admission while the budget was low
}

// maxBurst is the size of the bucket.
const maxBurst = 200 * time.Millisecond

// maxCharge is the most that one signature costs. One that takes longer was not running: the machine was paused, or
// was swapping. Charged in full, a pause of a minute would stop the signing for several more.
const maxCharge = 20 * time.Millisecond

// take reserves time for one signature. ok is false if the budget is exhausted.
func (a *cpuBudget) take(now time.Time) (reserved time.Duration, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refill(now)
	if a.left <= 0 {
		return 0, false
	}
	a.left -= a.each
	return a.each, true
}

func (a *cpuBudget) refill(now time.Time) {
	if a.last.IsZero() {
		a.left = maxBurst
	} else if passed := now.Sub(a.last); passed > 0 {
		a.left = min(a.left+time.Duration(float64(min(passed, time.Second))*a.share), maxBurst)
	}
	if a.last.Before(now) {
		a.last = now
	}
}

// admits reports whether to start an answer that needs a signature. When the budget is low, it admits answers only at
// the refill rate, because the work on any others would be wasted.
func (a *cpuBudget) admits(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refill(now)
	if a.left > maxBurst/2 {
		return true
	}
	if a.left <= 0 || float64(now.Sub(a.admitted))*a.share < float64(a.each) {
		return false
	}
	a.admitted = now
	return true
}

// took corrects a reservation by the measured duration.
func (a *cpuBudget) took(reserved, d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()

	d = min(d, maxCharge)
	a.left -= d - reserved
	a.each = (7*a.each + d) / 8
}

// SetKey identifies an RRset by a hash of its records that ignores their order. It is stored in files.
type SetKey [sha256.Size]byte

// Key returns the identity of the RRset. It fails for records that cannot be packed.
func (s Set) Key() (SetKey, error) {
	packed := make([]string, len(s.Records))
	var scratch [512]byte
	for i, rr := range s.Records {
		if soa, ok := rr.(*dns.SOA); ok && s.AnySerial {
			withoutSerial := *soa
			withoutSerial.Serial = 0
			rr = &withoutSerial
		}
		buf := scratch[:]
		if need := dns.Len(rr) + 1; need > len(buf) {
			buf = make([]byte, need)
		}
		end, err := dns.PackRR(rr, buf, 0, nil, false)
		if err != nil {
			return SetKey{}, err
		}
		packed[i] = string(buf[:end])
	}
	slices.Sort(packed)
	h := sha256.New()
	h.Write([]byte(s.Zone))
	if s.AnySerial {
		h.Write([]byte{0})
	}
	for _, p := range packed {
		h.Write([]byte(p))
	}
	return SetKey(h.Sum(nil)), nil
}
