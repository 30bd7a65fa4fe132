package dns_test

import (
	"fmt"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns/dnstest"
)

// TestTagsComeAndGo checks that a denied tag is answered once an instance has it, and denied again when none has. It
// uses more services than the tag index holds.
func TestTagsComeAndGo(t *testing.T) {
	s := dnstest.Catalog(t, "node n1 10.0.0.1")
	d, _ := newMeteredCache(t, dnstest.LiveSource{s}, nil)
	instance := func(service int, tags ...string) command.Command {
		return &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{
			ID: fmt.Sprint("i", service), Name: fmt.Sprint("s", service), Address: "10.1.0.1", Weights: catalog.DefaultWeights, Tags: tags,
		}}
	}
	const services = 150
	for i := range services {
		dnstest.Apply(t, s, instance(i, fmt.Sprint("own", i)))
	}
	for i := range services { // after the other services have evicted its tags
		if got := d.answer(fmt.Sprintf("none.s%d.service.consul. A", i)); got != "NXDOMAIN" {
			t.Fatalf("a tag of no service: %q", got)
		}
		for _, other := range []int{i, i / 2, services - 1 - i} {
			if got := d.answer(fmt.Sprintf("own%[1]d.s%[1]d.service.consul. A", other)); got != "10.1.0.1" {
				t.Fatalf("its own tag of service %d: %q", other, got)
			}
		}
	}
	for _, step := range []struct {
		tags   []string
		name   string
		answer string
	}{
		{nil, "new", "NXDOMAIN"}, {[]string{"New"}, "new", "10.1.0.1"}, {[]string{"New"}, "other", "NXDOMAIN"},
		{[]string{"v1.Beta"}, "beta", "NOERROR"}, {[]string{"v1.Beta"}, "v1.beta", "10.1.0.1"}, {[]string{"v1.Beta"}, "v1", "NXDOMAIN"},
		{[]string{"v1.Beta"}, "v2.beta", "NXDOMAIN"}, {[]string{"a", "b"}, "a.b", "10.1.0.1"}, {[]string{"a", "b"}, "a.c", "NXDOMAIN"}, {nil, "a", "NXDOMAIN"},
	} {
		for i := range services {
			dnstest.Apply(t, s, instance(i, step.tags...))
			name := fmt.Sprintf("%s.s%d.service.consul.", step.name, i)
			got := d.answer(name + " A")
			_, denied := d.cache.Denies(make([]byte, 1232), dnstest.PackQuery(t, name, mdns.TypeA, 0), dnstest.Localhost)
			if got != step.answer || denied != (got == "NXDOMAIN") {
				t.Fatalf("%s with tags %v: %q, denied without a lookup: %t, want %q", name, step.tags, got, denied, step.answer)
			}
		}
	}
}

// TestManyTags uses a service with more tags than the tag index holds.
func TestManyTags(t *testing.T) {
	var tags []string
	for i := range 2000 {
		tags = append(tags, fmt.Sprint("t", i))
	}
	s := dnstest.Catalog(t, "node n1 10.0.0.1")
	dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{
		ID: "i", Name: "web", Address: "10.1.0.1", Weights: catalog.DefaultWeights, Tags: tags,
	}})
	d, _ := newMeteredCache(t, dnstest.LiveSource{s}, nil)
	for ask, want := range map[string]string{"t7.web.service.consul. A": "10.1.0.1", "none.web.service.consul. A": "NXDOMAIN"} {
		if got, path := d.ask(ask); got != want || path != "miss" {
			t.Errorf("%s: %q by %q", ask, got, path)
		}
	}
	if _, ok := d.cache.Denies(make([]byte, 1232), dnstest.PackQuery(t, "none.web.service.consul.", mdns.TypeA, 0), dnstest.Localhost); ok {
		t.Error("denied by what is not known")
	}
}
