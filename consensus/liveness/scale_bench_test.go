//go:build unix

package liveness

import (
	"encoding/json"
	"log/slog"
	"slices"
	"testing"
	"time"

	"muster/contrib/testkit/testscale"
)

// holdersOf returns the sorted holders of some members' leases.
func holdersOf(members []Member) (holders []Holder) {
	for _, m := range members {
		holders = append(holders, HolderOf(m.Name, m.Addr.String()))
	}
	slices.Sort(holders)
	return holders
}

// Each host renews its lease, and the leader gets the whole list.
func BenchmarkScaleLeases(b *testing.B) {
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		members, _ := (&silentCluster{clients: hosts}).Members()
		holders := holdersOf(members)
		var table LeaseTable
		testscale.Measure(b, hosts, nil, func() {
			for _, h := range holders {
				table.Renew(h)
			}
			text, err := json.Marshal(table.Await(b.Context(), 0))
			if err != nil {
				b.Fatal(err)
			}
			var got Leases
			if err := json.Unmarshal(text, &got); err != nil || len(got.Holders) != hosts {
				b.Fatalf("%d leases: %v", len(got.Holders), err)
			}
		})
	})
}

// The monitor makes one pass. Three members report a third of the leases each.
func BenchmarkScaleVerdicts(b *testing.B) {
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		c := &silentCluster{clients: hosts}
		m := NewMonitor(Config{Self: "leader", Cluster: c, Gossip: c, Logger: slog.New(slog.DiscardHandler)})
		members, _ := c.Members()
		later := time.Now().Add(time.Hour)
		m.setMembers(b.Context(), nil, members, later)
		for third := range slices.Chunk(members, hosts/3+1) {
			server := m.nodes[third[0].Name]
			server.leases, server.reportEnd = holdersOf(third), later
		}
		testscale.Measure(b, hosts, nil, func() { m.pass(b.Context(), nil, time.Now()) })
		if verdicts, _ := m.Verdicts(); !verdicts[members[hosts-1].Name].Leased {
			b.Fatal("the last member has no lease")
		}
	})
}
