package tsig

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/dynamic"
)

var secret = []byte("0123456789abcdef0123456789abcdef")

func keys(name string) *dynamic.Key {
	if dynamic.KeyName(name) != "dhcp.example" {
		return nil
	}
	return &dynamic.Key{Name: "dhcp.example", Algorithm: "hmac-sha256", Secret: secret}
}

// ask returns a query signed by miekg/dns.
func ask(t testing.TB, name, algorithm, key string, signed time.Time) (query []byte, mac string) {
	t.Helper()
	m := new(dns.Msg).SetUpdate("consul.")
	m.SetEdns0(1232, false)
	m.SetTsig(name, algorithm, 300, signed.Unix())
	query, mac, err := dns.TsigGenerate(m, key, "", false)
	if err != nil {
		t.Fatal(err)
	}
	return query, mac
}

func replyTo(t *testing.T, query []byte, rcode int) []byte {
	t.Helper()
	var q dns.Msg
	if err := q.Unpack(query); err != nil {
		t.Fatal(err)
	}
	b, err := new(dns.Msg).SetRcode(&q, rcode).Pack()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// tsigOf unpacks a reply and returns its signature.
func tsigOf(t *testing.T, reply []byte) *dns.TSIG {
	t.Helper()
	var m dns.Msg
	if err := m.Unpack(reply); err != nil {
		t.Fatal(err)
	}
	if m.IsTsig() == nil {
		t.Fatalf("the reply has no signature: %v", &m)
	}
	return m.IsTsig()
}

func TestVerify(t *testing.T) {
	good, wrong := base64.StdEncoding.EncodeToString(secret), base64.StdEncoding.EncodeToString(secret[1:])
	now := time.Now()
	for name, tt := range map[string]struct {
		key, algorithm, secret string
		signed                 time.Time
		want                   uint16
		signs                  bool // the reply is signed
	}{
		"good":              {"DHCP.example.", dns.HmacSHA256, good, now, 0, true},
		"clocks differ":     {"dhcp.example.", dns.HmacSHA256, good, now.Add(-299 * time.Second), 0, true},
		"unknown key":       {"other.", dns.HmacSHA256, good, now, dns.RcodeBadKey, false},
		"another algorithm": {"dhcp.example.", dns.HmacSHA512, good, now, dns.RcodeBadKey, false},
		"wrong secret":      {"dhcp.example.", dns.HmacSHA256, wrong, now, dns.RcodeBadSig, false},
		"too late":          {"dhcp.example.", dns.HmacSHA256, good, now.Add(-400 * time.Second), dns.RcodeBadTime, true},
		"too early":         {"dhcp.example.", dns.HmacSHA256, good, now.Add(400 * time.Second), dns.RcodeBadTime, true},
		"late and wrong":    {"dhcp.example.", dns.HmacSHA256, wrong, now.Add(-400 * time.Second), dns.RcodeBadSig, false},
	} {
		query, mac := ask(t, tt.key, tt.algorithm, tt.secret, tt.signed)
		rest, s, err := Verify(query, keys, now)
		if err != nil || s == nil || s.Error != tt.want {
			t.Errorf("%s: %+v, %v", name, s, err)
			continue
		}
		var m dns.Msg
		if err := m.Unpack(rest); err != nil || m.IsTsig() != nil || len(m.Extra) != 1 {
			t.Errorf("%s: what is left is %v, %v", name, &m, err)
		}
		s2 := *s
		before := replyTo(t, query, dns.RcodeNotAuth)
		size := len(before)
		reply := s.Sign(before, now)
		if len(reply) > size+s.Size() {
			t.Errorf("%s: the signature has %d octets, Size says %d", name, len(reply)-size, s.Size())
		}
		sig := tsigOf(t, reply)
		if sig.Error != tt.want || tt.signs != (sig.MACSize > 0) || (sig.OtherLen > 0) != (tt.want == dns.RcodeBadTime) {
			t.Errorf("%s: the reply has %v", name, sig)
		}
		if !tt.signs {
			continue
		}
		err = dns.TsigVerify(s2.Sign(replyTo(t, query, dns.RcodeRefused), now), good, mac, false) // miekg/dns does not verify NOTAUTH replies
		if tt.want == dns.RcodeBadTime && errors.Is(err, dns.ErrTime) {
			err = nil // the MAC is valid, and the time is the client's wrong one
		}
		if err != nil {
			t.Errorf("%s: the client does not take the reply: %v", name, err)
		}
	}
}

// TestTransfer checks that each message's signature covers the previous one.
func TestTransfer(t *testing.T) {
	good := base64.StdEncoding.EncodeToString(secret)
	query, mac := ask(t, "dhcp.example.", dns.HmacSHA256, good, time.Now())
	_, s, err := Verify(query, keys, time.Now())
	if err != nil || s.Error != 0 {
		t.Fatal(s, err)
	}
	for i := range 4 {
		reply := s.Sign(replyTo(t, query, dns.RcodeSuccess), time.Now())
		next := tsigOf(t, reply).MAC
		if err := dns.TsigVerify(reply, good, mac, i > 0); err != nil { // this removes the signature
			t.Errorf("message %d: %v", i, err)
		}
		mac = next
	}
}

func TestUnsigned(t *testing.T) {
	query, err := new(dns.Msg).SetUpdate("consul.").Pack()
	if err != nil {
		t.Fatal(err)
	}
	if rest, s, err := Verify(query, keys, time.Now()); err != nil || s != nil || len(rest) != len(query) {
		t.Errorf("%v, %v, %v", rest, s, err)
	}
}

// TestMalformed checks that no damaged message verifies or causes a panic.
func TestMalformed(t *testing.T) {
	query, _ := ask(t, "dhcp.example.", dns.HmacSHA256, base64.StdEncoding.EncodeToString(secret), time.Now())
	for i := range query {
		if _, s, err := Verify(query[:i], keys, time.Now()); err == nil && s != nil {
			t.Errorf("%d octets of %d pass", i, len(query))
		}
		damaged := append([]byte(nil), query...)
		damaged[i] ^= 0xff
		if _, s, err := Verify(damaged, keys, time.Now()); err == nil && s != nil && s.Error == 0 && i > 1 {
			t.Errorf("octet %d may be changed", i)
		}
	}
	short := append([]byte(nil), query...)
	m := new(dns.Msg)
	if err := m.Unpack(short); err != nil {
		t.Fatal(err)
	}
	m.IsTsig().MAC, m.IsTsig().MACSize = m.IsTsig().MAC[:8], 4
	short, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := Verify(short, keys, time.Now()); !errors.Is(err, ErrFormat) {
		t.Errorf("a MAC of 4 octets: %v", err)
	}
	m.Extra = append(m.Extra, m.Extra[len(m.Extra)-1])
	if twice, err := m.Pack(); err != nil {
		t.Error(err)
	} else if _, _, err := Verify(twice, keys, time.Now()); !errors.Is(err, ErrFormat) {
		t.Errorf("two signatures: %v", err)
	}
}

// TestNoData checks that an empty TSIG record gives FORMERR and not BADKEY.
func TestNoData(t *testing.T) {
	m := new(dns.Msg).SetUpdate("consul.")
	m.Extra = []dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: "dhcp.example.", Rrtype: dns.TypeTSIG, Class: dns.ClassANY}}}
	query, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	if _, s, err := Verify(query, keys, time.Now()); !errors.Is(err, ErrFormat) {
		t.Errorf("%+v, %v", s, err)
	}
}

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
