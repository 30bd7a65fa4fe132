package wire

import (
	"bytes"
	"testing"

	"github.com/miekg/dns"
)

// A sender may compress names in more types than a client can read. The copy has them in full.
func TestRepackerExpandsNames(t *testing.T) {
	const head, name = "\x00\x00\x80\x00\x00\x01\x00\x01\x00\x00\x00\x00" + "\x01a\x00\x00\x01\x00\x01", "\x01a\x00"
	record := func(rrtype uint16, data string) string {
		return "\xc0\x0c" + string([]byte{0, byte(rrtype), 0, 1, 0, 0, 0, 9, 0, byte(len(data))}) + data
	}
	for _, c := range []struct {
		rrtype     uint16
		data, want string // want is empty if the record is malformed
	}{
		{dns.TypeCNAME, name, "\xc0\x0c"},
		{dns.TypeSRV, "123456\xc0\x0c", "123456" + name},
		{dns.TypeNAPTR, "1234\x01u\x00\x02\xc0\x0c\xc0\x0c", "1234\x01u\x00\x02\xc0\x0c" + name},
		{dns.TypeTXT, "\x02\xc0\x0c", "\x02\xc0\x0c"},
		{dns.TypeCNAME, "\xc0\x1f", ""}, // points to itself
		{dns.TypeCNAME, "\x05a", ""},
		{dns.TypeMX, "1", ""},
		{dns.TypeNAPTR, "1234\x09", ""},
	} {
		var p Repacker
		p.Reset([]byte(head))
		_, ok := p.Copy([]byte(head+record(c.rrtype, c.data)), len(head), true)
		if ok != (c.want != "") || ok && string(p.Msg) != head+record(c.rrtype, c.want) {
			t.Errorf("%s %q: %q, %t", dns.Type(c.rrtype), c.data, p.Msg, ok)
		}
	}
}

// FuzzUnpackExact checks that parsing and packing a second time changes nothing.
func FuzzUnpackExact(f *testing.F) {
	f.Add([]byte("\x00\x00\x80\x00\x00\x01\x00\x01\x00\x00\x00\x00\x01a\x00\x00\x01\x00\x01\xc0\x0c\x01\x00\x00\x01\x00\x00\x00\x09\x00\x06\x00\x01\x00\x01a\\"))
	f.Fuzz(func(t *testing.T, msg []byte) {
		repack := func(msg []byte) []byte {
			m, ok := UnpackExact(msg)
			if !ok || m.IsEdns0() != nil {
				return nil
			}
			packed, _ := m.Pack()
			return packed
		}
		if once := repack(msg); once != nil && !bytes.Equal(once, repack(once)) {
			t.Errorf("%x became %x", once, repack(once))
		}
	})
}
