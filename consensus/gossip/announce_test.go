package gossip

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"muster/contrib/testkit/testwait"
)

// announced returns what a pool has heard from a member.
func announced(p *Pool, name string) string {
	list, _ := p.Announcements()
	for _, a := range list {
		if a.Name == name {
			return string(a.Payload)
		}
	}
	return ""
}

func announce(t *testing.T, p *Pool, payload string, to ...*Pool) {
	t.Helper()
	if err := p.Announce([]byte(payload)); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second / 2)
	for _, q := range to {
		if got := announced(q, p.cfg.Name); got != payload {
			t.Fatalf("%s has %.20q, want %.20q", q.cfg.Name, got, payload)
		}
	}
}

func TestAnnouncementLife(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, three(network)...)
		announce(t, pools[2], "one", pools[:2]...)
		announce(t, pools[2], "", pools[:2]...)
		announce(t, pools[2], "two", pools[:2]...)
		time.Sleep(2 * announceLifetime)
		announce(t, pools[2], "two", pools[:2]...) // it was renewed

		stop(t, pools[2])
		time.Sleep(2 * announceLifetime)
		late := start(t, network.agent("late", defaultTiming))
		join(t, late, pools[0])
		if got := announced(late, "c2"); got != "two" {
			t.Errorf("a new member has %q from the dead one", got)
		}

		join(t, start(t, network.agent("c2", defaultTiming)), pools[0])
		for _, p := range []*Pool{pools[0], pools[1], late} {
			testwait.Equal(t, "the new run to retract it", "", func() string { return announced(p, "c2") })
		}
	})
}

// A full state exchange may repair one loss by chance, but not five.
func TestAChangeThatWasLostIsSentAgain(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, three(network)...)

		for _, payload := range []string{"one", "two", "", "three", ""} {
			network.mute.Store(true)
			announce(t, pools[2], payload)
			network.mute.Store(false)

			time.Sleep(announceResend)
			for _, p := range pools[:2] {
				if got := announced(p, "c2"); got != payload {
					t.Fatalf("%s has %q, want %q", p.cfg.Name, got, payload)
				}
			}
		}
	})
}

// A member that stops renewing its announcement, as after a downgrade, loses it.
func TestAnnouncementExpires(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, three(network)...)
		announce(t, pools[2], "one", pools[:2]...)
		pools[2].announcer.tableMu.Lock()
		pools[2].announcer.own.Payload = nil
		pools[2].announcer.tableMu.Unlock()
		time.Sleep(announceLifetime + announceRepeat)
		if got := announced(pools[0], "c2") + announced(pools[1], "c2"); got != "" {
			t.Errorf("members still have %q", got)
		}
	})
}

// The largest announcement fits a packet.
func TestAnnouncementLimits(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		long := strings.Repeat("n", maxName)
		pools := form(t, network.agent("s1", server, defaultTiming), network.agent(long, defaultTiming, func(c *Config) { c.ID = long }))
		time.Sleep(time.Second / 2)
		announce(t, pools[1], strings.Repeat("x", MaxAnnouncement), pools[0])
		if err := pools[1].Announce(bytes.Repeat([]byte{1}, MaxAnnouncement+1)); err == nil {
			t.Error("an announcement over the limit was accepted")
		}
	})
}
