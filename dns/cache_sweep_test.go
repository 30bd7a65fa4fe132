package dns_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
)

// jobs registers services on one node, asks a cache for them, and deregisters them.
type jobs struct {
	t       *testing.T
	state   *state.State
	handler *dns.Handler
	cache   dns.CacheDriver
	out     []byte
}

func newJobs(t *testing.T, longLived int) *jobs {
	j := &jobs{t: t, state: catalogOf(t, longLived, 1), out: make([]byte, 1232)}
	j.handler = dnstest.NewHandler(t, dnstest.LiveSource{State: j.state}, nil)
	j.cache = j.handler.NewCacheDriver(true, 1)
	for i := range longLived {
		j.ask(fmt.Sprint("s", i))
	}
	return j
}

func (j *jobs) apply(c command.Command) {
	if _, err := j.state.Apply(j.state.Applied()+1, c); err != nil {
		j.t.Fatal(err)
	}
}

func (j *jobs) query(service string) []byte {
	return dnstest.PackQuery(j.t, service+".service.consul.", mdns.TypeA, 1232)
}

func (j *jobs) ask(service string) {
	if _, ok := j.cache.Answer(j.out, j.query(service), dnstest.Localhost); !ok {
		j.t.Fatalf("%s needs the slow path", service)
	}
}

func (j *jobs) start(name string) {
	j.apply(&command.Register{
		Node:     catalog.Node{Name: "worker", Datacenter: "dc1", Address: "10.9.0.1"},
		Instance: &catalog.Instance{ID: name, Name: name, Weights: catalog.DefaultWeights},
	})
	j.ask(name)
}

func (j *jobs) stop(name string) { j.apply(&command.Deregister{Node: "worker", ServiceID: name}) }

func TestShortLivedServicesDoNotFillTheCache(t *testing.T) {
	const longLived = 200
	j := newJobs(t, longLived)
	for i := range 3000 {
		j.start(fmt.Sprint("job", i))
		j.stop(fmt.Sprint("job", i))
		if n, _ := j.cache.Stored(); n > longLived+longLived/10 {
			t.Fatalf("%d answers are cached after %d jobs", n, i+1)
		}
	}
	// A watch also fires for the few unrelated names that share its channel.
	if n, _ := j.cache.Stored(); n < longLived*3/4 {
		t.Errorf("%d answers are left of %d that did not change", n, longLived)
	}
}

func TestCacheShrinksWhenServicesAreGone(t *testing.T) {
	j := newJobs(t, 1)
	_, before := j.cache.Stored()
	for i := range 1000 {
		j.start(fmt.Sprint("job", i))
	}
	for i := range 1000 {
		j.stop(fmt.Sprint("job", i))
	}
	for range 100 {
		j.ask("s0")
	}
	if n, bytes := j.cache.Stored(); n != 1 || bytes != before || j.cache.Slots() > 128 {
		t.Errorf("%d answers of %d bytes in %d slots, want one of %d bytes", n, bytes, j.cache.Slots(), before)
	}
}

func TestLargeAnswersOfGoneServicesAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJobs(t, 0)
		dns.LargeFrom(j.handler, 1)
		j.start("stays")
		j.start("goes")
		j.stop("goes")
		j.start("soon")
		if n := dns.LargeStored(j.handler); n != 3 {
			t.Errorf("%d large answers, want 3: a recent one may still be patched", n)
		}
		time.Sleep(time.Minute)
		j.start("later")
		if n := dns.LargeStored(j.handler); n != 3 {
			t.Errorf("%d large answers, want those of the 3 services that exist", n)
		}
	})
}
