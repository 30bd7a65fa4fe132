package upstream

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
)

// replyText builds a reply from zone text, with "--" between the sections.
func replyText(t testing.TB, rcode int, name, text string) *dns.Msg {
	t.Helper()
	m := &dns.Msg{MsgHdr: dns.MsgHdr{Id: 7, Response: true, Rcode: rcode}, Compress: true,
		Question: []dns.Question{{Name: name, Qtype: dns.TypeA, Qclass: dns.ClassINET}}}
	sections := []*[]dns.RR{&m.Answer, &m.Ns, &m.Extra}
	for i, part := range strings.Split(text, "--") {
		for line := range strings.SplitSeq(strings.TrimSpace(part), "\n") {
			rr, err := dns.NewRR(strings.TrimSpace(line))
			if err != nil {
				t.Fatal(err)
			}
			if rr != nil {
				*sections[i] = append(*sections[i], rr)
			}
		}
	}
	return m
}

func TestCacheTTL(t *testing.T) {
	const soa = "example. 300 SOA ns.example. h.example. 1 2 3 4 60"
	for name, c := range map[string]struct {
		rcode    int
		qtype    uint16
		text     string
		life     time.Duration
		negative bool
	}{
		"one record":               {0, dns.TypeA, "a.example. 30 A 192.0.2.1", 30 * time.Second, false},
		"the shortest of all":      {0, dns.TypeA, "a.example. 30 A 192.0.2.1 -- example. 20 NS ns.example. -- ns.example. 10 A 192.0.2.2", 10 * time.Second, false},
		"a chain":                  {0, dns.TypeA, "a.example. 5 CNAME b.example.\nb.example. 60 A 192.0.2.1", 5 * time.Second, false},
		"the alias itself":         {0, dns.TypeCNAME, "a.example. 5 CNAME b.example.", 5 * time.Second, false},
		"TTL 0":                    {0, dns.TypeA, "a.example. 0 A 192.0.2.1", 0, false},
		"TTL out of range":         {0, dns.TypeA, "a.example. 2147483648 A 192.0.2.1", 0, false},
		"a year":                   {0, dns.TypeA, "a.example. 31536000 A 192.0.2.1", maxPositive, false},
		"any":                      {0, dns.TypeANY, "a.example. 30 TXT x", 30 * time.Second, false},
		"SOA as answer":            {0, dns.TypeSOA, soa, 300 * time.Second, false},
		"NXDOMAIN":                 {3, dns.TypeA, "-- " + soa, 60 * time.Second, true},
		"NXDOMAIN, TTL is less":    {3, dns.TypeA, "-- example. 6 SOA ns.example. h.example. 1 2 3 4 60", 6 * time.Second, true},
		"NXDOMAIN without SOA":     {3, dns.TypeA, "", 0, true},
		"NXDOMAIN of the target":   {3, dns.TypeA, "a.example. 5 CNAME b.example. -- " + soa, 5 * time.Second, true},
		"NXDOMAIN for days":        {3, dns.TypeA, "-- example. 604800 SOA ns.example. h.example. 1 2 3 4 604800", maxNegative, true},
		"NODATA":                   {0, dns.TypeA, "-- " + soa, 60 * time.Second, true},
		"NODATA of the target":     {0, dns.TypeA, "a.example. 50 CNAME b.example. -- " + soa, 50 * time.Second, true},
		"referral":                 {0, dns.TypeA, "-- example. 60 NS ns.example. -- ns.example. 60 A 192.0.2.2", 0, true},
		"alias without its target": {0, dns.TypeA, "a.example. 50 CNAME b.example.", 0, true},
		"nothing":                  {0, dns.TypeA, "", 0, true},
	} {
		q, m := question(t, "a.example."), replyText(t, c.rcode, "a.example.", c.text)
		q.qtype, m.RecursionAvailable = c.qtype, true
		f := keep(t, q, m)
		life, negative := f.ttl, f.negative
		if life != c.life || negative != c.negative {
			t.Errorf("%s: %s, negative %t; want %s, %t", name, life, negative, c.life, c.negative)
		}
	}
}

// keep parses a message as an upstream's reply.
func keep(t testing.TB, q Question, m *dns.Msg) Reply {
	t.Helper()
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	f, err := readReply(msg, q)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func question(t testing.TB, name string) Question {
	t.Helper()
	q, err := NewQuestion(dns.Question{Name: name, Qtype: dns.TypeA}, false, false)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// store caches a reply and returns the size of the cache.
func store(c *replyCache, key []byte, f Reply, now time.Time) int {
	c.put(string(key), f, c.epoch.Load(), now, 0)
	return c.size()
}

// lookup returns a fresh reply from the cache.
func lookup(c *replyCache, key []byte, now time.Time) (Reply, bool) {
	e := c.get(key)
	if e == nil {
		return Reply{}, false
	}
	return e.aged(now.Sub(e.put)), e.fresh(now.Sub(e.put))
}

// TestAnswerCached compares the fast path's reply with the slow path's, and checks that a miss leaves the query alone.
func TestAnswerCached(t *testing.T) {
	r := New(defaults(1), Deps{})
	cache := r.routes.Load().cache
	q := question(t, "WWW.Example.")
	m := replyText(t, 0, "www.example.", "wWw.example. 100 CNAME host.example.\nhost.example. 120 A 192.0.2.1 -- -- other. 150 A 192.0.2.9")
	m.Authoritative, m.AuthenticatedData, m.Compress = true, true, false
	m.Extra = append([]dns.RR{wire.NewOPT(false)}, m.Extra...)
	store(cache, q.key(), keep(t, q, m), at(0))
	key := q.key()[:len(q.name)+2]
	for name, c := range map[string]struct {
		now        float64
		room       int
		ad, cd, do bool
		hit        bool
	}{
		"new":             {room: 512, hit: true},
		"aged":            {now: 41.5, room: 512, hit: true},
		"asks for AD":     {room: 512, ad: true, hit: true},
		"other CD":        {room: 512, cd: true},
		"other DO":        {room: 512, do: true},
		"does not fit":    {room: 60},
		"due for refresh": {now: 90, room: 512},
		"expired":         {now: 100, room: 512},
	} {
		query := new(dns.Msg).SetQuestion("WWW.Example.", dns.TypeA)
		query.AuthenticatedData, query.CheckingDisabled = c.ad, c.cd
		packed, err := query.Pack()
		if err != nil {
			t.Fatal(err)
		}
		msg, size, hit := make([]byte, c.room), 0, false
		allocs := testing.AllocsPerRun(10, func() {
			copy(msg, packed)
			size, hit = r.AnswerCached(msg, key, c.do, true, at(c.now))
		})
		if hit != c.hit || allocs > 0 || !hit && !bytes.HasPrefix(msg, packed) {
			t.Errorf("%s: hit %t with %g allocations, message %x", name, hit, allocs, msg)
		}
		if !hit {
			continue
		}
		f, _ := lookup(cache, q.key(), at(c.now))
		want, err := f.Message(q)
		if err != nil {
			t.Fatal(err)
		}
		want.MsgHdr = dns.MsgHdr{Id: query.Id, Response: true, RecursionDesired: true, RecursionAvailable: true, AuthenticatedData: c.ad}
		got := new(dns.Msg)
		if err := got.Unpack(msg[:size]); err != nil || got.String() != want.String() || len(got.Extra) != 1 || got.Answer[0].Header().Name != "WWW.Example." {
			t.Errorf("%s: %v\n%s\nwant\n%s", name, err, got, want)
		}
	}
}

// TestCachedReply checks that a reply is never served past its TTL, and that the remaining TTL is never too long.
func TestCachedReply(t *testing.T) {
	c := newReplyCache(1 << 20)
	q := question(t, "www.example.")
	f := keep(t, q, replyText(t, 0, "wWw.eXample.", "wWw.eXample. 10 CNAME host.eXample.\nhost.eXample. 12 A 192.0.2.1 -- -- other. 15 A 192.0.2.9"))
	if size := store(c, q.key(), f, at(100)); size < len(f.msg) {
		t.Errorf("%d bytes for a reply of %d", size, len(f.msg))
	}
	for _, c2 := range []struct {
		now  float64
		ttls string
	}{{100, "10 12 15"}, {100.001, "9 11 14"}, {101, "9 11 14"}, {109, "1 3 6"}, {109.999, "0 2 5"}, {110, ""}} {
		f, ok := lookup(c, q.key(), at(c2.now))
		if !ok {
			if c2.ttls != "" {
				t.Errorf("at %g: nothing", c2.now)
			}
			continue
		}
		m, err := f.Message(question(t, "WWW.Example."))
		if err != nil {
			t.Fatal(err)
		}
		h := m.Answer[0].Header()
		ttls := fmt.Sprint(h.Ttl, m.Answer[1].Header().Ttl, m.Extra[0].Header().Ttl)
		if ttls != c2.ttls || h.Name != "WWW.Example." || m.Answer[1].Header().Name != "host.Example." {
			t.Errorf("at %g: TTLs %s, want %s, in %v", c2.now, ttls, c2.ttls, m.Answer)
		}
	}
}

// TestNegativeTTL checks that a cached negative reply counts down from the SOA's MINIMUM.
func TestNegativeTTL(t *testing.T) {
	c := newReplyCache(1 << 20)
	q := question(t, "no.example.")
	store(c, q.key(), keep(t, q, replyText(t, 3, "no.example.", "-- example. 300 SOA ns.example. h.example. 1 2 3 4 60")), at(0))
	f, ok := lookup(c, q.key(), at(45))
	if !ok {
		t.Fatal("gone")
	}
	if m, err := f.Message(q); err != nil || m.Rcode != dns.RcodeNameError || m.Ns[0].Header().Ttl != 15 {
		t.Errorf("%v %v", m, err)
	}
	if _, ok := lookup(c, q.key(), at(60)); ok {
		t.Error("served past the minimum")
	}
}

func TestCacheTellsQuestionsApart(t *testing.T) {
	c := newReplyCache(1 << 20)
	base := question(t, "a.example.")
	f := keep(t, base, replyText(t, 0, "a.example.", "a.example. 30 A 192.0.2.1"))
	store(c, base.key(), f, at(0))
	for name, change := range map[string]func(*Question){
		"type": func(q *Question) { q.qtype = dns.TypeAAAA }, "do": func(q *Question) { q.do = true },
		"cd": func(q *Question) { q.cd = true }, "name": func(q *Question) { q.name = question(t, "b.example.").name },
	} {
		q := base
		change(&q)
		if _, ok := lookup(c, q.key(), at(1)); ok {
			t.Errorf("%s makes no difference", name)
		}
	}
	again := question(t, "A.EXAMPLE.")
	if _, ok := lookup(c, again.key(), at(1)); !ok {
		t.Error("letter case makes a difference")
	}
	if _, ok := lookup(c, base.key(), at(-1)); ok {
		t.Error("served with a clock set back")
	}
}

// TestCacheIsBounded fills a cache with random replies. Those in use must stay, and negative ones may evict only each
// other.
func TestCacheIsBounded(t *testing.T) {
	const size = 64 << 10
	c := newReplyCache(size)
	used := question(t, "used.example.")
	store(c, used.key(), keep(t, used, replyText(t, 0, "used.example.", "used.example. 3600 A 192.0.2.1")), at(0))
	negative := func(i int) {
		q := question(t, fmt.Sprintf("n%d.example.", i))
		store(c, q.key(), keep(t, q, replyText(t, 3, fmt.Sprintf("n%d.example.", i), "-- example. 300 SOA ns.example. h.example. 1 2 3 4 60")), at(1))
	}
	failure := func(i int) {
		store(c, fmt.Appendf(nil, "f%d", i), Reply{err: errors.New(strings.Repeat("x", 100)), negative: true, ttl: failureTTL}, at(1))
	}
	positive := func(i int) {
		name := fmt.Sprintf("p%d.example.", i)
		q := question(t, name)
		store(c, q.key(), keep(t, q, replyText(t, 0, name, name+" 3600 TXT "+strings.Repeat("y", 200)+"\n"+name+" 3600 A 192.0.2.1")), at(1))
	}
	for i := range 3000 {
		negative(i)
		failure(i)
		if c.positive.size+c.negative.size > size || c.negative.size > size/4 {
			t.Fatalf("%d bytes and %d negative ones after %d", c.positive.size, c.negative.size, i)
		}
	}
	if _, ok := lookup(c, used.key(), at(2)); !ok {
		t.Fatal("negative answers drove out a positive one")
	}
	for i := range 3000 {
		positive(i)
		if _, ok := lookup(c, used.key(), at(2)); !ok {
			t.Fatalf("the entry in use was evicted after %d", i)
		}
		if c.positive.size+c.negative.size > size {
			t.Fatalf("%d bytes after %d", c.positive.size+c.negative.size, i)
		}
	}
	if _, ok := lookup(c, question(t, "p2999.example.").key(), at(2)); !ok {
		t.Error("the last one was not kept")
	}
	if _, ok := lookup(c, question(t, "p0.example.").key(), at(2)); ok {
		t.Error("the first one was kept")
	}
	big := used
	big.qtype = dns.TypeTXT
	store(c, big.key(), Reply{msg: make([]byte, size/8), ttl: time.Hour}, at(2))
	if _, ok := lookup(c, big.key(), at(2)); ok {
		t.Error("an oversized reply was cached")
	}
	off := newReplyCache(0)
	store(off, used.key(), keep(t, used, replyText(t, 0, "used.example.", "used.example. 3600 A 192.0.2.1")), at(0))
	if _, ok := lookup(off, used.key(), at(0)); ok {
		t.Error("a cache of no bytes kept something")
	}
}

// TestReplacing checks that a new entry completely replaces the old one.
func TestReplacing(t *testing.T) {
	c := newReplyCache(1 << 20)
	size := 0
	for i, f := range []Reply{
		{msg: make([]byte, 30), ttl: time.Hour}, {msg: make([]byte, 30), ttl: time.Minute},
		{msg: make([]byte, 30), ttl: time.Minute, negative: true}, {msg: make([]byte, 30), ttl: time.Minute},
	} {
		n := store(c, []byte("k"), f, at(float64(i)))
		if got, ok := lookup(c, []byte("k"), at(float64(i))); !ok || got.negative != f.negative || got.ttl != f.ttl || size > 0 && n != size {
			t.Errorf("%d: %+v, %d bytes", i, got, n)
		}
		size = n
	}
	if n := store(c, []byte("k"), Reply{msg: make([]byte, 30)}, at(9)); n != 0 { // TTL 0
		t.Errorf("%d bytes for a reply that may not be kept", n)
	}
}

func TestFailuresAreCachedBriefly(t *testing.T) {
	c := newReplyCache(1 << 20)
	store(c, []byte("k"), Reply{err: errors.New("all dead"), negative: true, ttl: failureTTL}, at(0))
	if f, ok := lookup(c, []byte("k"), at(1.9)); !ok || f.err == nil {
		t.Error("forgotten at once")
	}
	if _, ok := lookup(c, []byte("k"), at(2)); ok {
		t.Error("kept for too long")
	}
	store(c, []byte("k"), Reply{err: errors.New("all dead"), negative: true, ttl: failureTTL}, at(3))
	store(c, []byte("k"), Reply{msg: make([]byte, 30), ttl: time.Minute}, at(4))
	if f, ok := lookup(c, []byte("k"), at(4)); !ok || f.err != nil {
		t.Error("a failure hid what was found after it")
	}
}
