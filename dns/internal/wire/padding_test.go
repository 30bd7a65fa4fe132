package wire

import (
	"bytes"
	"testing"

	"github.com/miekg/dns"
)

func asking(t *testing.T, options ...dns.EDNS0) []byte {
	t.Helper()
	m := new(dns.Msg)
	m.SetQuestion("web.service.consul.", dns.TypeA)
	m.Id = 7
	m.SetEdns0(1232, false)
	m.IsEdns0().Option = options
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

func TestAppendPadded(t *testing.T) {
	reply := func(size int, opt bool) []byte {
		m := new(dns.Msg)
		m.SetQuestion("web.service.consul.", dns.TypeTXT)
		m.Compress = true
		for size > 0 {
			n := min(size, 200)
			m.Answer = append(m.Answer, &dns.TXT{Hdr: dns.RR_Header{Name: "web.service.consul.", Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: 0}, Txt: []string{string(bytes.Repeat([]byte("x"), n))}})
			size -= n
		}
		if opt {
			m.SetEdns0(1232, false)
		}
		msg, err := m.Pack()
		if err != nil {
			t.Fatal(err)
		}
		return msg
	}
	padded := asking(t, &dns.EDNS0_NSID{Code: dns.EDNS0NSID}, &dns.EDNS0_PADDING{Padding: make([]byte, 60)})
	for name, tc := range map[string]struct {
		reply, query []byte
		want         int // bytes
	}{
		"small":      {reply(10, true), padded, 468},
		"large":      {reply(600, true), padded, 936},
		"at the end": {reply(61475, true), padded, dns.MaxMsgSize},
		"no OPT":     {reply(10, false), padded, len(reply(10, false))},
		"not asked":  {reply(10, true), asking(t), len(reply(10, true))},
	} {
		msg := AppendPadded([]byte("before"), tc.reply, tc.query)[len("before"):]
		if err := new(dns.Msg).Unpack(msg); err != nil || len(msg) != tc.want || lastOPT(msg) != lastOPT(tc.reply) {
			t.Errorf("%s: %d octets, want %d; %v", name, len(msg), tc.want, err)
		}
	}
}
