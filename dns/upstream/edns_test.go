package upstream

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

// TestEDNSState applies sequences of events and checks the resulting mode.
func TestEDNSState(t *testing.T) {
	for script, want := range map[string]ednsMode{
		"":                  ednsUnknown,
		"answered":          ednsOn,
		"refused":           ednsOff,
		"refused, later":    ednsUnknown, // EDNS is tried again
		"refused, answered": ednsOn,      // to a query with DO
		"answered, refused": ednsOff,     // the software was replaced
		"answered, unheard": ednsUnknown,
	} {
		var m ednsState
		now := at(0)
		for event := range strings.SplitSeq(script, ", ") {
			now = now.Add(time.Second)
			switch event {
			case "answered":
				m.answered()
			case "refused":
				m.turnOff(now)
			case "unheard":
				m.timedOut()
			case "later":
				now = now.Add(noEDNSLifetime)
			}
		}
		if got := m.mode(now); got != want {
			t.Errorf("%s: %d, want %d", script, got, want)
		}
	}
}

// Only silence for the whole timeout turns EDNS off, and a query with DO keeps it even then.
func TestUpstreamDropsEDNS(t *testing.T) {
	play(t, defaults(1), []server{company}, func(s *stage) {
		s.dropsEDNS = true
		s.want("a.", "10.1.1.1 ttl 100 in 210ms")
		time.Sleep(2*time.Second + ms)
		q, begun := question(s.t, "c."), time.Now()
		if f := s.Resolve(s.t.Context(), q, netip.Addr{}); f.err != nil || time.Since(begun) != 10*ms {
			t.Errorf("without DO: %v after %s", f.err, time.Since(begun))
		}
		q.do = true
		if f := s.Resolve(s.t.Context(), q, netip.Addr{}); f.err == nil {
			t.Error("a query with DO has fallen back")
		}
	})
}
