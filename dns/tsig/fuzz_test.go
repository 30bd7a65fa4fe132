package tsig

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// FuzzVerify checks that only what the key signed passes, and that every reply can be signed.
func FuzzVerify(f *testing.F) {
	now, key := time.Unix(1_800_000_000, 0), base64.StdEncoding.EncodeToString(secret)
	good, _ := ask(f, "dhcp.example.", dns.HmacSHA256, key, now)
	late, _ := ask(f, "dhcp.example.", dns.HmacSHA256, key, now.Add(-time.Hour))
	unknown, _ := ask(f, "other.", dns.HmacSHA512, key, now)
	signed, _, err := Verify(good, keys, now)
	if err != nil {
		f.Fatal(err)
	}
	for _, seed := range [][]byte{good, late, unknown, signed, good[:len(good)-3], good[:12]} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, query []byte) {
		sent := bytes.Clone(query)
		rest, s, err := Verify(query, keys, now)
		if !bytes.Equal(query, sent) {
			t.Fatal("the query was changed")
		}
		if s == nil {
			if err != nil && !errors.Is(err, ErrFormat) || !bytes.Equal(rest, query) {
				t.Fatalf("no signature: %x, %v", rest, err)
			}
			return
		}
		if s.Error == 0 && !bytes.Equal(rest[2:], signed[2:]) { // a forwarder may change the ID
			t.Fatalf("accepted what nobody signed: %x", rest)
		}
		const header = 12
		size := s.Size()
		reply := s.Sign(make([]byte, header), now)
		if len(reply) > header+size || binary.BigEndian.Uint16(reply[10:]) != 1 {
			t.Fatalf("the signature has %d octets, %d were reserved: %x", len(reply)-header, size, reply)
		}
		if got := tsigOf(t, reply).Error; got != s.Error {
			t.Fatalf("the reply has error %d, want %d", got, s.Error)
		}
	})
}
