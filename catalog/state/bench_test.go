package state_test

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// registration returns the i-th of a series with ten instances per service, one check each, and 1,000 nodes.
func registration(i int) *command.Register {
	id := fmt.Sprintf("service-%05d-%d", i/10, i%10)
	name := fmt.Sprintf("service-%05d", i/10)
	return &command.Register{
		Node: catalog.Node{Name: fmt.Sprintf("node-%04d", i*7919%1000), Address: fmt.Sprintf("10.0.%d.%d", i*7919%1000/256, i*7919%1000%256)},
		Instance: &catalog.Instance{
			ID: id, Name: name, Tags: []string{"primary", "v1"}, Address: fmt.Sprintf("10.%d.%d.%d", 1+i>>16, i>>8&255, i&255),
			Port: 8080, Weights: catalog.DefaultWeights,
		},
		Checks: []*catalog.Check{{ID: "check:" + id, Name: "alive", Status: catalog.Passing, ServiceID: id, Type: "tcp"}},
	}
}

// register applies count registrations in batches of the given size.
func register(b testing.TB, st *state.State, from, count, batch int) {
	b.Helper()
	for i := 0; i < count; i += batch {
		steps := make([]state.LogEntry, min(batch, count-i))
		for k := range steps {
			steps[k] = state.LogEntry{Index: uint64(from + i + k + 1), Command: registration(from + i + k)}
		}
		for _, a := range st.ApplyAll(steps) {
			if a.Err != nil {
				b.Fatal(a.Err)
			}
		}
	}
}

// BenchmarkRegister adds instances to 100,000 others: one per batch, and sixteen per batch as under concurrent clients.
func BenchmarkRegister(b *testing.B) {
	const before = 100_000
	for _, batch := range []int{1, 16} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			state := state.New()
			register(b, state, 0, before, 64)
			runtime.GC()
			b.ReportAllocs()
			b.ResetTimer()
			register(b, state, before, b.N, batch)
		})
	}
}

// BenchmarkHeap reports the heap that an instance with a check retains.
func BenchmarkHeap(b *testing.B) {
	const count = 100_000
	for b.Loop() {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		state := state.New()
		register(b, state, 0, count, 4)
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/count, "heap-B/instance")
		runtime.KeepAlive(state)
	}
}

// BenchmarkRead does the lookups of a DNS query in a catalog of 100,000 instances.
func BenchmarkRead(b *testing.B) {
	state := state.New()
	register(b, state, 0, 100_000, 64)
	snap := state.Snapshot()
	names := make([]string, 1000)
	for i := range names {
		names[i] = registration(i * 97).Instance.Name
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if e, _ := snap.WatchEntries(names[i%len(names)]); len(e) != 10 {
			b.Fatal(len(e))
		}
	}
}

// BenchmarkRestore reads a catalog of 100,000 instances, as a server does with a raft snapshot.
func BenchmarkRestore(b *testing.B) {
	st := state.New()
	register(b, st, 0, 100_000, 64)
	var saved bytes.Buffer
	if err := st.Snapshot().Persist(&saved); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(saved.Len()))
	b.ReportAllocs()
	for b.Loop() {
		if err := state.New().Restore(bytes.NewReader(saved.Bytes())); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkPersist writes a catalog of 100,000 instances, as a server does for a raft snapshot.
func BenchmarkPersist(b *testing.B) {
	st := state.New()
	register(b, st, 0, 100_000, 64)
	b.ReportAllocs()
	for b.Loop() {
		if err := st.Snapshot().Persist(io.Discard); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkSetKey overwrites keys of 256 bytes among 10,000, sixteen to a batch.
func BenchmarkSetKey(b *testing.B) {
	st, value := state.New(), make([]byte, 256)
	b.ReportAllocs()
	var steps []state.LogEntry
	for i := uint64(1); b.Loop(); i++ {
		steps = append(steps, state.LogEntry{Index: i, Command: &command.SetKey{Key: fmt.Appendf(nil, "app/%d", i*7919%10_000), Value: value, Flags: i}})
		if len(steps) == 16 {
			st.ApplyAll(steps)
			steps = steps[:0]
		}
	}
}

// onHost returns the i-th instance as an agent registers it: ten per host, ten per service, with an HTTP check.
func onHost(i int) *command.Register {
	host := i * 7919 % 100_000 / 10
	name, ip := fmt.Sprintf("service-%05d", i/10), fmt.Sprintf("10.%d.%d.%d", 1+host>>16, host>>8&255, host&255)
	id, port := fmt.Sprintf("%s-%d", name, i%10), 20000+i%10
	r := &command.Register{
		Node: catalog.Node{
			ID: fmt.Sprintf("%08x-4b7e-4c1a-9f52-%012x", uint32(host)*2654435761, host), Name: fmt.Sprintf("host-%05d", host), Address: ip, Datacenter: "dc1",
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

// BenchmarkHeapOfClient reports a client's heap per instance, with its check and a tenth of a host. -memprofile FILE
// -memprofilerate 512 shows where it goes.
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

// BenchmarkHold sets and lifts a hold on one of three zones, among 100,000 instances.
func BenchmarkHold(b *testing.B) {
	st := state.New()
	do := func(c command.Command) {
		if _, err := st.Apply(st.Applied()+1, c); err != nil {
			b.Fatal(err)
		}
	}
	do(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	for i := range 100_000 {
		r := onHost(i)
		r.Node.Locality = &catalog.Locality{Region: "eu", Zone: fmt.Sprint(i * 7919 % 100_000 / 10 % 3)}
		do(r)
	}
	zone := catalog.Selection{Zone: "0"}
	for b.Loop() {
		do(&command.SetHold{Hold: catalog.Hold{Selection: zone}, Force: true})
		do(&command.LiftHold{Selection: zone})
	}
}

// BenchmarkCensus measures what a scrape of a server reads, with 100,000 instances of 10,000 services.
func BenchmarkCensus(b *testing.B) {
	st := state.New()
	for i := range 100_000 {
		if _, err := st.Apply(st.Applied()+1, onHost(i)); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		st.Snapshot().Census()
	}
}

// BenchmarkFastCodec shows what package rowjson saves.
func BenchmarkFastCodec(b *testing.B) {
	b.Run("restore/rowjson", BenchmarkRestore)
	b.Run("persist/rowjson", BenchmarkPersist)
	state.WithoutFastCodec(b)
	b.Run("restore/json", BenchmarkRestore)
	b.Run("persist/json", BenchmarkPersist)
}
