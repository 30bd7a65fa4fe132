package httpapi

import (
	"os"
	"runtime"

	"muster/catalog/api"
)

// runtimeGauges are those of the process under the names that they have in Consul, where the host is part of them.
func runtimeGauges() []api.AgentGauge {
	prefix := "consul."
	if host, err := os.Hostname(); err == nil { // else Consul leaves it out, too
		prefix += host + "."
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	var out []api.AgentGauge
	for _, g := range []struct {
		name  string
		value float64
	}{
		{"alloc_bytes", float64(m.Alloc)}, {"free_count", float64(m.Frees)}, {"heap_objects", float64(m.HeapObjects)},
		{"malloc_count", float64(m.Mallocs)}, {"num_goroutines", float64(runtime.NumGoroutine())}, {"sys_bytes", float64(m.Sys)},
		{"total_gc_pause_ns", float64(m.PauseTotalNs)}, {"total_gc_runs", float64(m.NumGC)},
	} {
		out = append(out, api.AgentGauge{Name: prefix + "runtime." + g.name, Value: g.value, Labels: map[string]string{}})
	}
	return out
}
