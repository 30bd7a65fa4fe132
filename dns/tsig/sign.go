package tsig

import (
	"crypto/hmac"
	"encoding/binary"
	"encoding/hex"
	"strings"
	"time"

	"github.com/miekg/dns"
)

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
		panic("tsig: a name that was unpacked does not pack: " + err.Error())
	}
	return b[:end]
}

// unhex decodes a field that miekg/dns has hex-encoded.
func unhex(text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		panic("tsig: octets that were unpacked are no hexadecimal digits: " + err.Error())
	}
	return b
}
