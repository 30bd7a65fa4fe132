package gossip

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func hostName(i int) string { return fmt.Sprint("host", i) }

// startHost tells a table of a run of a host. The first three hosts are servers.
func startHost(t *memberTable, i int, run uint64) {
	t.markAlive(hostName(i), at1, meta{ID: hostName(i), Datacenter: "dc1", Run: run, Server: i < 3})
}

func tableOf(hosts int) *memberTable {
	t := newMemberTable(hostName(0), retention{}, newAsyncLog(slog.New(slog.DiscardHandler)), nil)
	for i := range hosts {
		startHost(t, i, 1)
	}
	return t
}

func TestWatchersOfALargePoolWakeSeldom(t *testing.T) {
	const server, client = 1, 10
	for _, tc := range []struct {
		hosts, restarted int
		want             []time.Duration // the delay of each change in a row
	}{
		{50, client, []time.Duration{0, 0, 0}},
		{5000, server, []time.Duration{0, 0, 0}},
		{500, client, []time.Duration{0, 50 * time.Millisecond, 50 * time.Millisecond}},
		{5000, client, []time.Duration{0, 500 * time.Millisecond, 500 * time.Millisecond}},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := tableOf(tc.hosts)
			time.Sleep(time.Minute)
			for i, want := range tc.want {
				changed, began := table.changes(), time.Now()
				startHost(table, tc.restarted, uint64(2+i))
				<-changed
				if got := time.Since(began); got != want {
					t.Errorf("host %d of %d: change %d wakes after %v, want %v", tc.restarted, tc.hosts, i, got, want)
				}
			}
		})
	}
}

func TestSubsetsFollowTheMembers(t *testing.T) {
	table := tableOf(5)
	pool := &Pool{core: &core{members: table}}
	for _, step := range []struct {
		name           string
		do             func()
		servers, peers int
	}{
		{"at first", func() {}, 3, 4},
		{"a server dies", func() { table.markDead("host1") }, 3, 3},
		{"it is forgotten", func() { table.reap(time.Now()) }, 2, 3},
		{"a server becomes a client", func() { table.markAlive("host2", at1, meta{ID: "host2", Run: 2}) }, 1, 3},
		{"it is declared failed", func() { table.applyFailure(departure{Name: "host2", ID: "host2", Run: 2}) }, 1, 2},
		{"it returns as a server", func() { startHost(table, 2, 3) }, 2, 3},
	} {
		step.do()
		servers, peers := len(pool.Servers()), len(table.alivePeers())
		if servers != step.servers || peers != step.peers || table.countPeers() != peers {
			t.Errorf("%s: %d servers, %d peers", step.name, servers, peers)
		}
	}
}
