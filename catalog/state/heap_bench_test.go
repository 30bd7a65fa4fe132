package state_test

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// onHost is the i-th instance of a cluster as agents register it: ten to a host, ten to a service, with a check over HTTP.
func onHost(i int) *command.Register {
	host := i * 7919 % 100_000 / 10
	name, ip := fmt.Sprintf("service-%05d", i/10), fmt.Sprintf("10.%d.%d.%d", 1+host>>16, host>>8&255, host&255)
	id, port := fmt.Sprintf("%s-%d", name, i%10), 20000+i%10
	r := &command.Register{
		Node: catalog.Node{
			ID: fmt.Sprintf("%08x-4b7e-4c1a-9f52-%012x", host*2654435761&0xffffffff, host), Name: fmt.Sprintf("host-%05d", host), Address: ip, Datacenter: "dc1",
			TaggedAddresses: map[string]string{"lan": ip, "lan_ipv4": ip, "wan": ip, "wan_ipv4": ip},
			Meta:            map[string]string{catalog.MetaObserves: "100"},
		},
		Instance: &catalog.Instance{
			ID: id, Name: name, Tags: []string{"production", "v1"}, Address: ip, Port: port, Weights: catalog.DefaultWeights,
			Meta: map[string]string{"version": fmt.Sprintf("1.%d.%d", i/10%20, i%3), "team": fmt.Sprintf("team-%d", i/10%50)},
		},
		Checks: []*catalog.Check{{
			ID: "service:" + id, Name: "Service '" + name + "' check", Status: catalog.Passing, ServiceID: id, Type: "http", Interval: "10s", Timeout: "5s",
			Output: fmt.Sprintf("HTTP GET http://%s:%d/health: 200 OK Output: ok", ip, port),
		}},
	}
	if i%10 == 0 {
		r.Checks = append(r.Checks, &catalog.Check{ID: catalog.SerfHealth, Name: "Serf Health Status", Status: catalog.Passing, Output: "Agent alive and reachable"})
	}
	return r
}

// BenchmarkHeapOfClient reports what an instance with a check, and its tenth of a host, keep of the heap of a client. With
// -memprofile FILE -memprofilerate 512 the profile tells what for.
func BenchmarkHeapOfClient(b *testing.B) {
	const count = 100_000
	source := state.New()
	for i := range count {
		if _, err := source.Apply(uint64(i+1), onHost(i)); err != nil {
			b.Fatal(err)
		}
	}
	var rows bytes.Buffer
	if err := source.Snapshot().PersistDiscovery(&rows); err != nil {
		b.Fatal(err)
	}
	source = nil
	for b.Loop() {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		state := state.New()
		if err := state.Restore(bytes.NewReader(rows.Bytes())); err != nil {
			b.Fatal(err)
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/count, "heap-B/instance")
		runtime.KeepAlive(state)
	}
}
