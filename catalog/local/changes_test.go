package local

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/metrics"
	"muster/probes"
)

// host is a registrar with real probes, a syncer and a catalog. Nothing runs in the background but the probes.
type host struct {
	*Registrar
	*replica
	tb     testing.TB
	syncer *Syncer
	next   int
}

func (h *host) Snapshot() *state.Snapshot                { return h.state.Snapshot() }
func (*host) HasLeader() bool                            { return false } // no call waits for the sync
func (*host) LongestTTL(*catalog.Instance) time.Duration { return 0 }

func newHost(tb testing.TB, services int) *host {
	h, log := &host{replica: newReplica(), tb: tb}, slog.New(slog.DiscardHandler)
	store, err := New(Config{Node: func() catalog.Node { return self }})
	must(tb, err)
	h.syncer = NewSyncer(SyncConfig{Store: store, Applier: h.replica, Snapshot: h.Snapshot, Interval: time.Hour, ACLs: onlyToken("")})
	h.Registrar = NewRegistrar(RegistrarConfig{Store: store, Syncer: h.syncer, Agent: h, Logger: log, NewProber: func(report func(string, health.Result) error) Prober {
		r := probes.New(probes.Config{Report: report, State: h.state, Logger: log, Metrics: metrics.New(metrics.Build{}).Checks})
		tb.Cleanup(r.Close)
		return r
	}})
	for range services {
		h.register()
	}
	for range 3 { // write, confirm, and begin to read the catalog's changes
		h.changeStatus()
	}
	return h
}

func (h *host) sync() {
	h.SyncProbes()
	_, err := h.syncer.pass(context.Background(), time.Now())
	must(h.tb, err)
	h.replica.log = nil
}

func (h *host) register() (id string) {
	id = fmt.Sprint("job-", h.next)
	h.next++
	must(h.tb, h.Register(nil, catalog.ServiceDefinition{Name: id, Checks: []catalog.CheckDefinition{{ID: id, TTL: time.Hour}}}, false))
	return id
}

// comeAndGo registers one more service and deregisters it.
func (h *host) comeAndGo() {
	id := h.register()
	h.sync()
	must(h.tb, h.Deregister(nil, id))
	h.sync()
}

func (h *host) changeStatus() {
	status := catalog.Critical
	if h.Check("job-0").Status == status {
		status = catalog.Passing
	}
	must(h.tb, h.UpdateTTL(nil, "job-0", status, ""))
	h.sync()
}

var changeKinds = []struct {
	name string
	make func(*host)
}{{"register+deregister", (*host).comeAndGo}, {"status", (*host).changeStatus}}

// Reading a row of the catalog allocates, and so does listing the store. So allocations show work for other services.
func TestAChangeLeavesOtherServicesAlone(t *testing.T) {
	few, many := newHost(t, 10), newHost(t, 1000)
	for _, kind := range changeKinds {
		small, large := testing.AllocsPerRun(20, func() { kind.make(few) }), testing.AllocsPerRun(20, func() { kind.make(many) })
		if large > 1.5*small {
			t.Errorf("%s: %.0f allocations with 10 services, %.0f with 1000", kind.name, small, large)
		}
	}
}

// BenchmarkChange measures the store, the probes, the sync and the state, without the disk.
func BenchmarkChange(b *testing.B) {
	for _, kind := range changeKinds {
		for _, services := range []int{200, 2100, 20000} {
			b.Run(fmt.Sprint(kind.name, "/", services), func(b *testing.B) {
				h := newHost(b, services)
				b.ReportAllocs()
				for b.Loop() {
					kind.make(h)
				}
			})
		}
	}
}
