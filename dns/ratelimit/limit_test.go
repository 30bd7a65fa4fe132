package ratelimit

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var born = time.Unix(1_700_000_000, 0)

// usual is the size of a usual reply.
const usual = 1232

func networks(texts ...string) (out []netip.Prefix) {
	for _, t := range texts {
		out = append(out, netip.MustParsePrefix(t))
	}
	return out
}

// limitOf returns a limit of ten answers and four errors per second, with optional changes.
func limitOf(change func(*Settings)) *Limit {
	s := Settings{Answers: 10, Errors: 4, Size: usual, Slip: 2, Exempt: networks("127.0.0.0/8", "::1/128", "10.0.0.0/8", "192.168.0.0/16", "fe80::/10")}
	if change != nil {
		change(&s)
	}
	return New(s, NewTable(born))
}

// TestLargeRepliesCountMore checks that the limit also applies to bytes.
func TestLargeRepliesCountMore(t *testing.T) {
	client := netip.MustParseAddr("192.0.2.1")
	for size, want := range map[int]int{12: 10, usual: 10, usual + 1: 5, 5 * usual: 2, 60000: 1} {
		l, sent := limitOf(nil), 0
		for range 20 {
			if l.Allow(client, Answer, size, born) == Send {
				sent++
			}
		}
		if sent != want {
			t.Errorf("%d replies of %d octets sent, want %d", sent, size, want)
		}
	}
}

// tally makes n requests at one moment and summarizes the decisions: "10 sent" or "10 sent, 2 cut, 3 none".
func tally(l *Limit, n int, client string, class Class, after time.Duration) string {
	var got [3]int
	for range n {
		got[l.Allow(netip.MustParseAddr(client), class, usual, born.Add(after))]++
	}
	return fmt.Sprintf("%d sent, %d cut, %d none", got[Send], got[Truncate], got[Drop])
}

func TestRateLimit(t *testing.T) {
	off := func(c *Settings) { c.Answers = 0 }
	type step struct {
		n      int
		client string
		class  Class
		after  time.Duration
		want   string
	}
	for name, c := range map[string]struct {
		change func(*Settings)
		steps  []step
	}{
		"a second's worth at once, then as time goes": {nil, []step{
			{16, "192.0.2.1", Answer, 0, "10 sent, 3 cut, 3 none"},
			{4, "192.0.2.1", Answer, 99 * time.Millisecond, "0 sent, 2 cut, 2 none"},
			{4, "192.0.2.1", Answer, 100 * time.Millisecond, "1 sent, 1 cut, 2 none"},
			{4, "192.0.2.1", Answer, 350 * time.Millisecond, "2 sent, 1 cut, 1 none"},
			{20, "192.0.2.1", Answer, time.Hour, "10 sent, 5 cut, 5 none"},
		}},
		"evenly spaced within the limit": {nil, []step{
			{1, "192.0.2.1", Answer, 0, "1 sent, 0 cut, 0 none"},
			{10, "192.0.2.1", Answer, time.Second, "10 sent, 0 cut, 0 none"},
			{10, "192.0.2.1", Answer, 2 * time.Second, "10 sent, 0 cut, 0 none"},
		}},
		"one network": {nil, []step{
			{10, "192.0.2.1", Answer, 0, "10 sent, 0 cut, 0 none"},
			{2, "192.0.2.255", Answer, 0, "0 sent, 1 cut, 1 none"},
			{2, "::ffff:192.0.2.9", Answer, 0, "0 sent, 1 cut, 1 none"},
			{2, "192.0.3.1", Answer, 0, "2 sent, 0 cut, 0 none"},
			{10, "2001:db8:0:1234::1", Answer, 0, "10 sent, 0 cut, 0 none"},
			{2, "2001:db8:0:12ff::2", Answer, 0, "0 sent, 1 cut, 1 none"},
			{2, "2001:db8:0:1334::1", Answer, 0, "2 sent, 0 cut, 0 none"},
		}},
		"each class apart": {nil, []step{
			{12, "192.0.2.1", NXDomain, 0, "4 sent, 4 cut, 4 none"},
			{12, "192.0.2.1", Error, 0, "4 sent, 4 cut, 4 none"},
			{10, "192.0.2.1", Answer, 0, "10 sent, 0 cut, 0 none"},
		}},
		"exempt": {nil, []step{
			{99, "127.0.0.1", Error, 0, "99 sent, 0 cut, 0 none"},
			{99, "::1", Error, 0, "99 sent, 0 cut, 0 none"},
			{99, "10.1.2.3", Answer, 0, "99 sent, 0 cut, 0 none"},
			{99, "fe80::1%eth0", Answer, 0, "99 sent, 0 cut, 0 none"},
		}},
		"exempt as configured": {func(c *Settings) { c.Exempt = networks("127.0.0.0/8") }, []step{
			{12, "10.1.2.3", Answer, 0, "10 sent, 1 cut, 1 none"},
			{99, "127.1.2.3", Answer, 0, "99 sent, 0 cut, 0 none"},
		}},
		"slip 0": {func(c *Settings) { c.Slip = 0 }, []step{{14, "192.0.2.1", Answer, 0, "10 sent, 0 cut, 4 none"}}},
		"slip 1": {func(c *Settings) { c.Slip = 1 }, []step{{14, "192.0.2.1", Answer, 0, "10 sent, 4 cut, 0 none"}}},
		"off":    {off, []step{{999, "192.0.2.1", Answer, 0, "999 sent, 0 cut, 0 none"}, {6, "192.0.2.1", Error, 0, "4 sent, 1 cut, 1 none"}}},
	} {
		t.Run(name, func(t *testing.T) {
			l := limitOf(c.change)
			for _, s := range c.steps {
				if got := tally(l, s.n, s.client, s.class, s.after); got != s.want {
					t.Errorf("%d of %s, class %d, after %s: %s; want %s", s.n, s.client, s.class, s.after, got, s.want)
				}
			}
		})
	}
}

// TestRateLimitFlood checks that half a million other networks do not evict a limited one.
func TestRateLimitFlood(t *testing.T) {
	l := limitOf(nil)
	if got := tally(l, 20, "192.0.2.1", Answer, 0); got != "10 sent, 5 cut, 5 none" {
		t.Fatal(got)
	}
	for i := range uint32(500_000) {
		var a [4]byte
		binary.BigEndian.PutUint32(a[:], 0x0b000000+i<<8)
		l.Allow(netip.AddrFrom4(a), Answer, usual, born)
	}
	if got := tally(l, 20, "192.0.2.1", Answer, time.Millisecond); got != "0 sent, 10 cut, 10 none" {
		t.Errorf("after the flood: %s", got)
	}
}

// TestRateLimitConcurrent checks that concurrent callers share one limit, and that a decision allocates nothing.
func TestRateLimitConcurrent(t *testing.T) {
	l := limitOf(func(c *Settings) { c.Answers = 1000 })
	client := netip.MustParseAddr("2001:db8::1")
	var sent atomic.Int64
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for range 500 {
				if l.Allow(client, Answer, usual, born) == Send {
					sent.Add(1)
				}
			}
		})
	}
	callers.Wait()
	if sent.Load() != 1000 {
		t.Errorf("%d of 4000 sent, want 1000", sent.Load())
	}
	if n := testing.AllocsPerRun(1000, func() { l.Allow(client, Answer, usual, born) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkRateLimit(b *testing.B) {
	l := limitOf(nil)
	for name, client := range map[string]string{"exempt": "127.0.0.1", "private": "192.168.0.1", "limited": "192.0.2.1"} {
		a := netip.MustParseAddr(client)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				l.Allow(a, Answer, usual, born)
			}
		})
	}
}
