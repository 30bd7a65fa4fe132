//go:build unix

package leader

import (
	"testing"
	"time"

	"muster/consensus/liveness"
	"muster/contrib/testkit/testscale"
	"muster/contrib/testkit/testwait"
)

// The leader compares all members with the catalog once, and finds no difference.
func BenchmarkScaleReconcile(b *testing.B) {
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		c := newCrowd(b, hosts)
		c.missing = map[string]time.Time{}
		verdicts := map[string]liveness.Verdict{}
		for _, m := range c.clients {
			verdicts[m.Name] = liveness.Verdict{State: liveness.Alive, Leased: true}
		}
		pass := func() plan {
			members, _ := c.cfg.Cluster.AdmittedMembers()
			s := c.observe(members, c.cfg.Snapshot(), time.Now())
			s.verdicts = verdicts
			return s.decide()
		}
		if err := c.execute(b.Context(), pass()); err != nil {
			b.Fatal(err)
		}
		testscale.Measure(b, hosts, nil, func() {
			if todo := pass(); len(todo.commands) > 0 {
				b.Fatalf("%d commands", len(todo.commands))
			}
		})
	})
}

// A term runs from its start until it has judged all hosts, and has corrected the row of the last one.
func BenchmarkScaleNewLeader(b *testing.B) {
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		c := newCrowd(b, hosts)
		testscale.Measure(b, hosts, func() { c.markDead(hosts - 1) }, func() {
			defer c.startTerm(b.Context())()
			testwait.Until(b, "the verdicts", c.lastIsAlive)
		})
	})
}

// All hosts are dead, and get their leases back. The figure includes the writes to the catalog.
func BenchmarkScaleAllReturn(b *testing.B) {
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		c := newCrowd(b, hosts)
		killAll := func() {
			c.connect(0)
			for i := range hosts {
				c.markDead(i)
			}
		}
		testscale.Measure(b, hosts, killAll, func() {
			defer c.startTerm(b.Context())()
			testscale.OneByOne(hosts, func(i int) { c.connect(i + 1) })
			testwait.Until(b, "all hosts", c.lastIsAlive)
		})
	})
}
