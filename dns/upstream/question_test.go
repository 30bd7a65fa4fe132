package upstream

import (
	"bytes"
	"slices"
	"testing"

	"github.com/miekg/dns"
)

func TestUpstreamQuery(t *testing.T) {
	for _, q := range []Question{
		{qtype: dns.TypeA}, {qtype: dns.TypeSRV, do: true}, {qtype: dns.TypeANY, cd: true}, {qtype: 65280, do: true, cd: true},
	} {
		for _, name := range []string{"WWW.example.com.", ".", `a\.b.\200.example.`} {
			q.name = question(t, name).name
			ids := map[uint16]bool{}
			for range 50 {
				m := new(dns.Msg)
				if err := m.Unpack(q.query(true, true)); err != nil {
					t.Fatal(err)
				}
				o := m.IsEdns0()
				ask := m.Question[0]
				if !m.RecursionDesired || !m.AuthenticatedData || m.CheckingDisabled != q.cd || o == nil || o.Do() != q.do || o.UDPSize() != payloadSize || len(o.Option) > 0 {
					t.Fatalf("%+v made %s", q, m)
				}
				if !dns.IsFqdn(ask.Name) || ask.Qtype != q.qtype || ask.Qclass != dns.ClassINET {
					t.Fatalf("%+v asks %v", q, ask)
				}
				back, _ := wireName(ask.Name)
				if !bytes.Equal(back, q.name) {
					t.Fatalf("%s became %s", name, ask.Name)
				}
				ids[m.Id] = true
			}
			if len(ids) < 40 {
				t.Errorf("%d ids in 50 queries", len(ids))
			}
		}
	}
}

func TestMatchReply(t *testing.T) {
	q := question(t, "www.example.com.")
	query := q.query(true, true)
	end := len(query) - 11
	for name, c := range map[string]struct {
		change func(b []byte) []byte
		want   bool
	}{
		"the reply":        {func(b []byte) []byte { return b }, true},
		"with more":        {func(b []byte) []byte { return append(b, "anything"...) }, true},
		"without OPT":      {func(b []byte) []byte { return b[:end] }, true},
		"our own query":    {func(b []byte) []byte { b[2] &^= 0x80; return b }, false},
		"other id":         {func(b []byte) []byte { b[0]++; return b }, false},
		"other id, low":    {func(b []byte) []byte { b[1]++; return b }, false},
		"other opcode":     {func(b []byte) []byte { b[2] |= 0x10; return b }, false},
		"no question":      {func(b []byte) []byte { b[5] = 0; return b }, false},
		"many questions":   {func(b []byte) []byte { b[4] = 1; return b }, false},
		"other name":       {func(b []byte) []byte { b[headerSize+1] = 'x'; return b }, false},
		"other type":       {func(b []byte) []byte { b[end-3] = 28; return b }, false},
		"type in the case": {func(b []byte) []byte { b[end-3] ^= 0x20; return b }, false},
		"other class":      {func(b []byte) []byte { b[end-1] = 3; return b }, false},
		"cut":              {func(b []byte) []byte { return b[:end-1] }, false},
		"a scrap":          {func(b []byte) []byte { return b[:1] }, false},
		"nothing":          {func([]byte) []byte { return nil }, false},
		"other case":       {func(b []byte) []byte { b[headerSize+1] = 'W'; return b }, true},
		"a bare refusal":   {func(b []byte) []byte { b[3], b[5] = dns.RcodeRefused, 0; return b[:headerSize] }, true},
		"a bare denial":    {func(b []byte) []byte { b[3], b[5] = dns.RcodeNameError, 0; return b[:headerSize] }, false},
	} {
		reply := slices.Clone(query)
		reply[2] |= 0x80
		if got := matches(query, c.change(reply)); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
