//go:build unix

package gossip

import (
	"sync"
	"testing"

	"muster/contrib/testkit/testscale"
)

// The leader declares a tenth of the hosts failed. The figure is for each of those.
func BenchmarkScaleDeclareFailed(b *testing.B) {
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		var p *Pool
		prepare := func() { p = &Pool{core: &core{members: tableOf(hosts)}, queue: newBroadcastQueue(0, nil)} }
		testscale.Measure(b, hosts/10, prepare, func() {
			for i := range hosts / 10 {
				p.DeclareFailed(hostName(hosts-1-i), 1)
			}
		})
		if got := p.queue.size(); got != hosts/10 {
			b.Fatalf("%d failures are queued", got)
		}
	})
}

// Each host changes its metadata, as after a restart or with a new CA. One watcher lists the members after each change.
func BenchmarkScaleMembersChange(b *testing.B) {
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		table := tableOf(hosts)
		var watcher sync.WaitGroup
		b.Cleanup(watcher.Wait)
		ctx := b.Context()
		watcher.Go(func() {
			for ctx.Err() == nil {
				changed := table.changes()
				table.list(true)
				select {
				case <-changed:
				case <-ctx.Done():
				}
			}
		})
		testscale.Measure(b, hosts, nil, func() { testscale.OneByOne(hosts, func(i int) { startHost(table, i, 2) }) })
	})
}
