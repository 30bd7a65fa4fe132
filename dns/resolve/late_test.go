package resolve_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// withLateInstance returns a view of two instances of web. The one at 10.1.0.1 is late, and has the tag "primary.eu".
func withLateInstance(t *testing.T, promptAddress string) resolve.View {
	s := dnstest.Catalog(t, "node n1 10.0.0.1")
	node := *s.Snapshot().Node("n1")
	dnstest.Apply(t, s,
		&command.SetLevel{Level: catalog.Level},
		&command.Register{
			Node:     node,
			Instance: &catalog.Instance{ID: "a", Name: "web", Address: "10.1.0.1", Tags: []string{"primary.eu"}, Weights: catalog.DefaultWeights},
			Checks:   []*catalog.Check{{ID: "up", ServiceID: "a", Status: catalog.Passing, Condition: health.Late}},
		},
		&command.Register{Node: node, Instance: &catalog.Instance{ID: "b", Name: "web", Address: promptAddress, Weights: catalog.DefaultWeights}},
	)
	return resolve.View{Snapshot: s.Snapshot(), Ready: true}
}

func TestLateInstances(t *testing.T) {
	for _, c := range []struct {
		name, prompt, asked string
		age                 time.Duration
		want                string
	}{
		{"it yields", "10.1.0.2", "web", 0, "10.1.0.2"},
		{"it keeps its tag", "10.1.0.2", "primary.eu.web", 0, "10.1.0.1"},
		{"and the name above that exists", "10.1.0.2", "eu.web", 0, ""},
		{"it is the only one with IPv4", "fd00::2", "web", 0, "10.1.0.1"},
		{"or with any address", "grpc://10.1.0.2:9000", "web", 0, "10.1.0.1"},
		{"a stale copy would not hear of its return", "10.1.0.2", "web", time.Minute, "10.1.0.1 10.1.0.2"},
	} {
		view := withLateInstance(t, c.prompt)
		view.Age = c.age
		a := resolver(t, nil).Resolve(resolve.Question{Name: c.asked + ".service.consul.", Type: mdns.TypeA}, view, rand.New(rand.NewPCG(1, 1)))

		var got []string
		for _, rr := range a.Answer {
			got = append(got, rr.(*mdns.A).A.String())
		}
		slices.Sort(got)

		if a.Rcode != mdns.RcodeSuccess || strings.Join(got, " ") != c.want {
			t.Errorf("%s: %s with %q, want %q", c.name, mdns.RcodeToString[a.Rcode], got, c.want)
		}
	}
}

func TestASlowInstanceYieldsToAFlakyOne(t *testing.T) {
	for _, c := range []struct{ name, flaky, want string }{
		{"it yields", "10.1.0.2", "10.1.0.2"},
		{"unless only it has IPv4", "fd00::2", "10.1.0.1"},
	} {
		s := dnstest.Catalog(t, "node n1 10.0.0.1")
		register := func(id, address string, cause catalog.LateCause) command.Command {
			return &command.Register{
				Node:     *s.Snapshot().Node("n1"),
				Instance: &catalog.Instance{ID: id, Name: "web", Address: address, Weights: catalog.DefaultWeights},
				Checks:   []*catalog.Check{{ID: id, ServiceID: id, Status: catalog.Passing, Condition: health.Late, LateCause: cause}},
			}
		}
		dnstest.Apply(t, s, &command.SetLevel{Level: catalog.Level}, register("a", "10.1.0.1", catalog.Slow), register("b", c.flaky, catalog.Flaky))

		q := resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA}
		a := resolver(t, nil).Resolve(q, resolve.View{Snapshot: s.Snapshot(), Ready: true}, rand.New(rand.NewPCG(1, 1)))
		if len(a.Answer) != 1 || a.Answer[0].(*mdns.A).A.String() != c.want {
			t.Errorf("%s: %v, want only %s", c.name, a.Answer, c.want)
		}
	}
}

func TestLateInstancesOfAnotherDatacenter(t *testing.T) {
	for _, c := range []struct {
		name                string
		localAge, remoteAge time.Duration
		want                int
	}{
		{"it stays in a stale copy of that datacenter", 0, time.Minute, 2},
		{"it yields if only the local copy is stale", time.Minute, 0, 1},
	} {
		remote := withLateInstance(t, "10.1.0.2")
		remote.Age = c.remoteAge

		view := withLateInstance(t, "10.1.0.3")
		view.Age = c.localAge
		view.Remote = dnstest.Remote(func(dc string) (resolve.View, bool) { return remote, dc == "us" }, "us")

		q := resolve.Question{Name: "web.service.us.consul.", Type: mdns.TypeA}
		if a := resolver(t, nil).Resolve(q, view, rand.New(rand.NewPCG(1, 1))); len(a.Answer) != c.want {
			t.Errorf("%s: %v, want %d records", c.name, a.Answer, c.want)
		}
	}
}

func TestAnOlderAgentsAnswerWithALateInstanceIsSigned(t *testing.T) {
	late, err := mdns.NewRR("web.service.consul. 0 A 10.1.0.1")
	if err != nil {
		t.Fatal(err)
	}

	signer := resolve.Signer{Resolver: resolver(t, nil), View: withLateInstance(t, "10.1.0.2"), Rand: rand.New(rand.NewPCG(1, 1))}
	if !signer.Confirm(&dnssec.Set{Records: []mdns.RR{late}}) {
		t.Error("the server refuses it")
	}
}
