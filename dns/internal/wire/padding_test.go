package wire

import (
	"bytes"
	"testing"
	"time"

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

func TestStripHopOptions(t *testing.T) {
	bare := asking(t)
	padding := &dns.EDNS0_PADDING{Padding: make([]byte, 60)}
	keepalive := &dns.EDNS0_TCP_KEEPALIVE{Code: dns.EDNS0TCPKEEPALIVE}
	nsid := &dns.EDNS0_NSID{Code: dns.EDNS0NSID}
	long := &dns.EDNS0_PADDING{Padding: make([]byte, 512)}
	for name, tc := range map[string]struct {
		query []byte
		want  HopOptions
		bare  bool
	}{
		"none":      {bare, HopOptions{}, true},
		"padding":   {asking(t, padding), HopOptions{Padding: true}, true},
		"both":      {asking(t, keepalive, padding), HopOptions{Padding: true, Keepalive: true}, true},
		"another":   {asking(t, padding, nsid), HopOptions{}, false},
		"too long":  {asking(t, long), HopOptions{}, false},
		"cut":       {asking(t, padding)[:80], HopOptions{}, false},
		"left over": {append(asking(t, padding), 0), HopOptions{}, false},
	} {
		before := bytes.Clone(tc.query)
		got, w := StripHopOptions(tc.query, make([]byte, 512))
		if w != tc.want || bytes.Equal(got, bare) != tc.bare || !bytes.Equal(tc.query, before) {
			t.Errorf("%s: %+v, %x", name, w, got)
		}
		if !tc.bare && !bytes.Equal(got, tc.query) {
			t.Errorf("%s: the query came back changed", name)
		}
	}
}

func TestApplyHopOptions(t *testing.T) {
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
	for name, tc := range map[string]struct {
		reply []byte
		w     HopOptions
		want  int // bytes; 0 for unchanged
	}{
		"small":          {reply(10, true), HopOptions{Padding: true}, 468},
		"large":          {reply(600, true), HopOptions{Padding: true}, 936},
		"at the end":     {reply(61475, true), HopOptions{Padding: true}, 0},
		"keepalive":      {reply(10, true), HopOptions{Keepalive: true}, len(reply(10, true)) + 6},
		"no EDNS":        {reply(10, false), HopOptions{Padding: true, Keepalive: true}, 0},
		"nothing wished": {reply(10, true), HopOptions{}, 0},
	} {
		msg := make([]byte, dns.MaxMsgSize)
		n := tc.w.Apply(msg, copy(msg, tc.reply), 10*time.Second)
		if tc.want == 0 {
			tc.want = len(tc.reply)
		}
		if name == "at the end" {
			tc.want = dns.MaxMsgSize
		}
		m := new(dns.Msg)
		if err := m.Unpack(msg[:n]); err != nil || n != tc.want {
			t.Errorf("%s: %d octets, want %d; %v", name, n, tc.want, err)
			continue
		}
		for _, o := range optionsIn(m) {
			if k, ok := o.(*dns.EDNS0_TCP_KEEPALIVE); ok && k.Timeout != 100 {
				t.Errorf("%s: keepalive of %d", name, k.Timeout)
			}
		}
	}
}

func optionsIn(m *dns.Msg) []dns.EDNS0 {
	if o := m.IsEdns0(); o != nil {
		return o.Option
	}
	return nil
}
