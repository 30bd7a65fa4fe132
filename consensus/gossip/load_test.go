package gossip

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// Hosts whose names never repeat come, announce a failure, and then leave or vanish. The test calls the delegate as
// memberlist does, because 100,000 real members would take hours.
func TestNamesThatNeverRepeat(t *testing.T) {
	const hosts, perSecond = 100_000, 5000
	const together = 100 // end at one instant; the table keeps many more, so it has no ties among the newest
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		dir := t.TempDir()
		pools := form(t, network.agent("s1", server, defaultTiming, func(c *Config) { c.Dir = dir }), network.agent("s2", server, defaultTiming), network.agent("c1", defaultTiming))
		stop(t, pools[1])
		await(t, pools[0], "s2 to fail", func(m map[string]Member) bool { return m["s2"].Status == Failed })
		d, at := &delegate{pools[0]}, netip.MustParseAddrPort("10.255.0.1:8301")
		for i := range hosts {
			name := fmt.Sprint("job", i)
			d.members.markAlive(name, at, meta{ID: name, Datacenter: "dc1", Run: 1, Tags: map[string]string{"job": name}})
			msg := encoder{kindAnnouncements}
			msg.announcement(&Announcement{Name: name, ID: name, Payload: []byte("failed"), seq: 1, sent: time.Now()}, time.Now())
			d.NotifyMsg(msg)
			if gone := (departure{Name: name, ID: name, Run: 1}); i%2 == 0 && d.members.applyDeparture(gone) {
				d.queue.add(&memberBroadcast{name: name, data: gone.encode()})
			}
			d.NotifyLeave(&memberlist.Node{Name: name})
			if i%together == together-1 {
				time.Sleep(together * time.Second / perSecond)
			}
		}
		time.Sleep(announceRepeat / 2)
		const limit = maxFailed + maxLeft + 3
		for _, p := range []*Pool{pools[0], pools[2]} {
			stop(t, p)
			for what, n := range map[string]int{
				"members": len(p.members.byName), "IDs": len(p.members.nameByID), "announcements": len(p.announcer.byName),
				"queued announcements": p.announcer.queue.size(), "queued departures": p.queue.size(),
			} {
				if n > limit {
					t.Errorf("%s has %d %s, want at most %d", p.cfg.Name, n, what, limit)
				}
			}
			for name, want := range map[string]Status{"s2": Failed, "job0": "", "job1": ""} {
				if m, _ := p.Member(name); m.Status != want && (p == pools[0] || want != "") { // c1 may have heard of too few to forget any
					t.Errorf("%s lists %s as %q, want %q", p.cfg.Name, name, m.Status, want)
				}
			}
		}
		if m := byName(pools[0]); m["job99998"].Status != Left || m["job99999"].Status != Failed {
			t.Errorf("the last hosts are %q and %q", m["job99998"].Status, m["job99999"].Status)
		}
		if file, err := os.Stat(filepath.Join(dir, membersFileName)); err != nil || file.Size() > 200*limit {
			t.Errorf("the saved members: %+v, %v", file, err)
		}
		if n := len(d.LocalState(false)); n > 256<<10 {
			t.Errorf("a full state exchange has %d bytes", n)
		}
	})
}

// An agent sends few packets although its members change all the time.
func TestPushesAreLimited(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		var cfgs []Config
		for i := range 10 {
			cfgs = append(cfgs, network.agent(fmt.Sprint("c", i), defaultTiming))
		}
		p := form(t, cfgs...)[0]
		time.Sleep(time.Minute)
		host := p.cfg.Network.(*machine)
		before := host.Sent().Packets
		for range 1000 {
			p.pushSoon()
			time.Sleep(10 * time.Millisecond)
		}
		if n := host.Sent().Packets - before; n < 90 || n > 160 {
			t.Errorf("%d packets in 10 s", n)
		}
	})
}

func TestExaminedFor(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, three(network)...)
		for range 2 {
			if got := pools[1].ExaminedFor(); got != 0 {
				t.Errorf("%v without pings", got)
			}
			for range 5 {
				pools[0].Reach(t.Context(), "c1")
				time.Sleep(time.Second)
			}
			if got := pools[1].ExaminedFor().Round(time.Second); got != 4*time.Second {
				t.Errorf("%v after five pings", got)
			}
			time.Sleep(examinationGap)
		}
	})
}
