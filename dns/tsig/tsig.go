package tsig

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/dynamic"
)

// ErrFormat means that the TSIG record is malformed. The query gets an unsigned FORMERR.
var ErrFormat = errors.New("malformed TSIG record")

// Signature is a query's verified signature. It also signs the replies.
type Signature struct {
	// Key signed the query. It is nil if Error is BADKEY.
	Key *dynamic.Key
	// Error is 0 for a valid signature. Otherwise it is dns.RcodeBadKey, dns.RcodeBadSig, dns.RcodeBadTime or
	// dns.RcodeBadTrunc, and the reply is NOTAUTH.
	Error uint16

	owner, algorithm []byte // lower-case wire format
	signed           uint64 // when the client signed
	fudge            uint16
	mac              []byte // MAC of the previous message: the query or the last reply
	begun            bool   // the first reply has been signed
}

// MAC returns the query's MAC, which identifies the message. Call it before Sign.
func (s *Signature) MAC() string { return string(s.mac) }

// Expires returns when the signature expires.
func (s *Signature) Expires() time.Time { return time.Unix(int64(s.signed)+int64(s.fudge), 0) }

// record is a parsed TSIG record.
type record struct {
	owner, algorithm string
	signed           uint64
	fudge            uint16
	mac              []byte
	id, errorCode    uint16
	other            []byte
}

// Verify checks a query's signature. key looks up a key by name. For an unsigned query, s is nil and rest is the query.
// Otherwise rest is the query without its TSIG record, and the signature is valid only if s.Error is 0.
func Verify(query []byte, key func(name string) *dynamic.Key, now time.Time) (rest []byte, s *Signature, err error) {
	at, err := find(query)
	if at < 0 || err != nil {
		return query, nil, err
	}
	r, err := read(query, at)
	if err != nil {
		return query, nil, err
	}
	rest = append([]byte(nil), query[:at]...)
	binary.BigEndian.PutUint16(rest[10:], binary.BigEndian.Uint16(rest[10:])-1)
	s = &Signature{owner: packName(r.owner), algorithm: packName(r.algorithm), signed: r.signed, fudge: r.fudge, mac: r.mac}
	k := key(r.owner)
	if k == nil || !strings.EqualFold(strings.TrimSuffix(r.algorithm, "."), k.Algorithm) {
		s.Error = dns.RcodeBadKey
		return rest, s, nil
	}
	s.Key = k
	mac := hmac.New(hashes[k.Algorithm], k.Secret)
	if len(r.mac) > mac.Size() || len(r.mac) < max(10, mac.Size()/2) { // RFC 8945 section 5.2.2.1
		return query, nil, fmt.Errorf("%w: a MAC of %d octets", ErrFormat, len(r.mac))
	}
	mac.Write(binary.BigEndian.AppendUint16(nil, r.id))
	mac.Write(rest[2:])
	mac.Write(s.variables(r.signed, r.fudge, r.errorCode, r.other))
	late := now.Unix() - int64(r.signed)
	switch {
	case !hmac.Equal(mac.Sum(nil)[:len(r.mac)], r.mac):
		s.Error = dns.RcodeBadSig
	case max(late, -late) > int64(r.fudge):
		s.Error = dns.RcodeBadTime
	case len(r.mac) < mac.Size():
		s.Error = dns.RcodeBadTrunc
	}
	return rest, s, nil
}

var hashes = map[string]func() hash.Hash{"hmac-sha256": sha256.New, "hmac-sha384": sha512.New384, "hmac-sha512": sha512.New}

// find returns the offset of a message's TSIG record, or -1. It must be the last record.
func find(m []byte) (int, error) {
	if len(m) < 12 {
		return -1, fmt.Errorf("%w: a message of %d octets", ErrFormat, len(m))
	}
	off, at := 12, -1
	for section := range 4 {
		for range binary.BigEndian.Uint16(m[4+2*section:]) {
			if at >= 0 {
				return -1, fmt.Errorf("%w: it is not the last record", ErrFormat)
			}
			_, end, err := dns.UnpackDomainName(m, off)
			if err != nil {
				return -1, fmt.Errorf("%w: %w", ErrFormat, err)
			}
			if section == 0 {
				off = end + 4
				continue
			}
			if len(m) < end+10 {
				return -1, fmt.Errorf("%w: a record is cut off", ErrFormat)
			}
			if binary.BigEndian.Uint16(m[end:]) == dns.TypeTSIG {
				if section != 3 {
					return -1, fmt.Errorf("%w: it is outside the additional section", ErrFormat)
				}
				at = off
			}
			off = end + 10 + int(binary.BigEndian.Uint16(m[end+8:]))
		}
	}
	if off != len(m) {
		return -1, fmt.Errorf("%w: the message ends at %d of %d octets", ErrFormat, off, len(m))
	}
	return at, nil
}

// read parses the TSIG record at an offset.
func read(m []byte, at int) (record, error) {
	rr, _, err := dns.UnpackRR(m, at)
	if err != nil {
		return record{}, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	t, is := rr.(*dns.TSIG)
	if !is || t.Hdr.Class != dns.ClassANY || t.Hdr.Ttl != 0 {
		return record{}, fmt.Errorf("%w: its class is not ANY, or its TTL not 0", ErrFormat)
	}
	if t.Hdr.Rdlength == 0 {
		return record{}, fmt.Errorf("%w: it has no data", ErrFormat)
	}
	if int(t.OtherLen) != len(t.OtherData)/2 {
		return record{}, fmt.Errorf("%w: other data of %d octets, not %d", ErrFormat, len(t.OtherData)/2, t.OtherLen)
	}
	return record{
		owner: t.Hdr.Name, algorithm: t.Algorithm, signed: t.TimeSigned, fudge: t.Fudge, mac: unhex(t.MAC),
		id: t.OrigId, errorCode: t.Error, other: unhex(t.OtherData),
	}, nil
}

// fudge is the allowed clock difference in seconds.
const fudge = 300

// timeSize is the length of a time in a TSIG record.
const timeSize = 6

// Size returns the maximum number of bytes that Sign adds.
func (s *Signature) Size() int {
	size := len(s.owner) + 10 + len(s.algorithm) + timeSize + 2 + 2 + 2 + 2 + 2 + timeSize
	if s.Key != nil {
		size += hashes[s.Key.Algorithm]().Size()
	}
	return size
}

// Sign appends a TSIG record to a packed reply. The messages of a zone transfer must be signed in the order in which
// they are sent. If the query's signature was bad, the record has the error, and the reply must have the code NOTAUTH.
// A reply shorter than a header is returned unchanged.
func (s *Signature) Sign(reply []byte, now time.Time) []byte {
	if len(reply) < 12 {
		return reply
	}
	signed, other := uint64(now.Unix()), []byte(nil)
	if s.Error == dns.RcodeBadTime { // sign with the client's time so that it accepts the reply, and add ours
		signed, other = s.signed, appendTime(nil, signed)
	}
	var sum []byte
	if s.Error != dns.RcodeBadKey && s.Error != dns.RcodeBadSig {
		mac := hmac.New(hashes[s.Key.Algorithm], s.Key.Secret)
		mac.Write(binary.BigEndian.AppendUint16(nil, uint16(len(s.mac))))
		mac.Write(s.mac)
		mac.Write(reply)
		if s.begun {
			mac.Write(binary.BigEndian.AppendUint16(appendTime(nil, signed), fudge)) // RFC 8945 section 5.3.1
		} else {
			mac.Write(s.variables(signed, fudge, s.Error, other))
		}
		sum = mac.Sum(nil)
		s.mac, s.begun = sum, true
	}
	binary.BigEndian.PutUint16(reply[10:], binary.BigEndian.Uint16(reply[10:])+1)
	id := reply[:2]
	b := append(reply, s.owner...)
	b = binary.BigEndian.AppendUint16(b, dns.TypeTSIG)
	b = binary.BigEndian.AppendUint16(b, dns.ClassANY)
	b = binary.BigEndian.AppendUint32(b, 0)
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.algorithm)+timeSize+2+2+len(sum)+2+2+2+len(other)))
	b = append(b, s.algorithm...)
	b = binary.BigEndian.AppendUint16(appendTime(b, signed), fudge)
	b = binary.BigEndian.AppendUint16(b, uint16(len(sum)))
	b = append(append(b, sum...), id...)
	b = binary.BigEndian.AppendUint16(b, s.Error)
	b = binary.BigEndian.AppendUint16(b, uint16(len(other)))
	return append(b, other...)
}

// variables returns the TSIG fields that are signed with the message (RFC 8945 section 4.3.3).
func (s *Signature) variables(signed uint64, fudge, errorCode uint16, other []byte) []byte {
	b := append([]byte(nil), s.owner...)
	b = binary.BigEndian.AppendUint16(b, dns.ClassANY)
	b = binary.BigEndian.AppendUint32(b, 0)
	b = append(b, s.algorithm...)
	b = binary.BigEndian.AppendUint16(appendTime(b, signed), fudge)
	b = binary.BigEndian.AppendUint16(b, errorCode)
	b = binary.BigEndian.AppendUint16(b, uint16(len(other)))
	return append(b, other...)
}

func appendTime(b []byte, t uint64) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, uint16(t>>32)), uint32(t))
}

// packName returns an unpacked name in lower-case wire format.
func packName(name string) []byte {
	b := make([]byte, 256)
	end, err := dns.PackDomainName(strings.ToLower(name), b, 0, nil, false)
	if err != nil {
		panic("tsig: cannot pack a parsed name: " + err.Error())
	}
	return b[:end]
}

// unhex decodes a field that miekg/dns has hex-encoded.
func unhex(text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		panic("tsig: a parsed field is not hexadecimal: " + err.Error())
	}
	return b
}
