package upstream

import (
	"strings"
	"testing"
	"time"
)

// TestEDNSState applies sequences of events and checks the resulting mode.
func TestEDNSState(t *testing.T) {
	for script, want := range map[string]ednsMode{
		"":                                  ednsUnknown,
		"answered":                          ednsOn,
		"silent":                            ednsUnknown, // a packet may have been lost
		"silent, silent":                    ednsOff,
		"silent, answered, silent":          ednsOn,
		"silent, silent, later":             ednsUnknown, // EDNS is tried again
		"silent, silent, later, silent":     ednsOff,
		"refused":                           ednsOff,
		"refused, later":                    ednsUnknown,
		"refused, later, answered":          ednsOn,
		"answered, refused":                 ednsOff, // the software was replaced
		"answered, unheard":                 ednsUnknown,
		"answered, unheard, silent, silent": ednsOff,
		"refused, later, answered, silent":  ednsOn,
	} {
		var m ednsState
		now := at(0)
		for event := range strings.SplitSeq(script, ", ") {
			now = now.Add(time.Second)
			switch event {
			case "answered":
				m.answered()
			case "silent":
				m.silent(now)
			case "refused":
				m.refused(now)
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
