package gossip

import (
	"testing"
	"time"
)

func TestUDPSilence(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		a := start(t, network.agent("a", defaultTiming, func(c *Config) { c.NoCoordinates = true }))
		b := start(t, network.agent("b", defaultTiming))

		for _, step := range []struct {
			name            string
			joins, blocked  bool
			lasts           time.Duration
			replied, silent bool
		}{
			{name: "alone", lasts: time.Minute},
			{name: "the time alone does not count", joins: true, blocked: true, lasts: 5 * time.Second},
			{name: "blocked from the start", blocked: true, lasts: 15 * time.Second, silent: true},
			{name: "repaired", lasts: 3 * time.Second, replied: true},
			{name: "a short loss", blocked: true, lasts: 5 * time.Second, replied: true},
			{name: "blocked later", blocked: true, lasts: 15 * time.Second, replied: true, silent: true},
		} {
			network.mute.Store(step.blocked)
			if step.joins {
				join(t, b, a)
			}
			time.Sleep(step.lasts)

			if _, replied := a.LastUDPReply(); replied != step.replied {
				t.Errorf("%s: has had a reply: %v, want %v", step.name, replied, step.replied)
			}
			if silence := a.UDPSilence(); (silence > 0) != step.silent {
				t.Errorf("%s: the silence is %v, want one: %v", step.name, silence, step.silent)
			}
		}
	})
}
