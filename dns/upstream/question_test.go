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
		for _, name := range []string{"www.example.com.", ".", `a\.b.\200.example.`} {
			q.name = question(t, name).name
			ids, spellings := map[uint16]bool{}, map[string]bool{}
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
				lowerName(back)
				if !bytes.Equal(back, q.name) {
					t.Fatalf("%s became %s", name, ask.Name)
				}
				ids[m.Id], spellings[ask.Name] = true, true
			}
			if len(ids) < 40 || name == "www.example.com." && len(spellings) < 40 {
				t.Errorf("%d ids and %d spellings in 50 queries", len(ids), len(spellings))
			}
		}
	}
	q := question(t, "www.example.com.")
	if msg := q.query(false, true); !bytes.Contains(msg, q.name) {
		t.Error("a plain query is not in lower case")
	}
}

func TestMatchReply(t *testing.T) {
	q := question(t, "www.example.com.")
	query := q.query(true, true)
	query[headerSize+1], query[headerSize+2] = 'W', 'w'
	end := len(query) - 11
	for name, c := range map[string]struct {
		change func(b []byte) []byte
		want   match
	}{
		"the reply":        {func(b []byte) []byte { return b }, exactMatch},
		"with more":        {func(b []byte) []byte { return append(b, "anything"...) }, exactMatch},
		"without OPT":      {func(b []byte) []byte { return b[:end] }, exactMatch},
		"our own query":    {func(b []byte) []byte { b[2] &^= 0x80; return b }, mismatch},
		"other id":         {func(b []byte) []byte { b[0]++; return b }, mismatch},
		"other id, low":    {func(b []byte) []byte { b[1]++; return b }, mismatch},
		"other opcode":     {func(b []byte) []byte { b[2] |= 0x10; return b }, mismatch},
		"no question":      {func(b []byte) []byte { b[5] = 0; return b }, mismatch},
		"many questions":   {func(b []byte) []byte { b[4] = 1; return b }, mismatch},
		"other name":       {func(b []byte) []byte { b[headerSize+1] = 'x'; return b }, mismatch},
		"other type":       {func(b []byte) []byte { b[end-3] = 28; return b }, mismatch},
		"type in the case": {func(b []byte) []byte { b[end-3] ^= 0x20; return b }, mismatch},
		"other class":      {func(b []byte) []byte { b[end-1] = 3; return b }, mismatch},
		"cut":              {func(b []byte) []byte { return b[:end-1] }, mismatch},
		"a scrap":          {func(b []byte) []byte { return b[:1] }, mismatch},
		"nothing":          {func([]byte) []byte { return nil }, mismatch},
		"folded":           {func(b []byte) []byte { b[headerSize+1] = 'w'; return b }, otherCase},
	} {
		reply := slices.Clone(query)
		reply[2] |= 0x80
		if got := matchReply(query, c.change(reply)); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestLoopDetector(t *testing.T) {
	var k loopDetector
	u := &upstream{}
	long, short := question(t, "www.example.com."), question(t, "a.example.")
	query := long.query(true, true)
	for !distinctive(string(questionIn(query))) { // once in 8192 times all letters have the same case
		query = long.query(true, true)
	}
	release := k.add(query, u)
	spelled := query[headerSize : headerSize+len(long.name)]
	if k.find(spelled, dns.TypeA) != u {
		t.Error("our own question is not known again")
	}
	other := bytes.Clone(spelled)
	other[1] ^= 0x20
	if k.find(other, dns.TypeA) != nil || k.find(spelled, dns.TypeAAAA) != nil || k.find(long.name, dns.TypeA) != nil {
		t.Error("another question matches ours")
	}
	release()
	if k.find(spelled, dns.TypeA) != nil {
		t.Error("known after it is over")
	}
	query = short.query(true, true)
	defer k.add(query, u)()
	noEDNS := long.query(false, true)
	defer k.add(noEDNS, u)()
	if k.find(query[headerSize:headerSize+len(short.name)], dns.TypeA) != nil || k.find(long.name, dns.TypeA) != nil {
		t.Error("a spelling that others may choose matches ours")
	}
}
