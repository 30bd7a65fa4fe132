package dnssec

import (
	"crypto/sha256"
	"slices"

	"github.com/miekg/dns"
)

// setKey is the cache key of an RRset: a hash of its records that ignores their order.
type setKey [sha256.Size]byte

func keyOf(s Set) (setKey, error) {
	packed := make([]string, len(s.Records))
	var room [512]byte
	for i, rr := range s.Records {
		if soa, ok := rr.(*dns.SOA); ok && s.AnySerial {
			withoutSerial := *soa
			withoutSerial.Serial = 0
			rr = &withoutSerial
		}
		buf := room[:]
		if need := dns.Len(rr) + 1; need > len(buf) {
			buf = make([]byte, need)
		}
		end, err := dns.PackRR(rr, buf, 0, nil, false)
		if err != nil {
			return setKey{}, err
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
	return setKey(h.Sum(nil)), nil
}
