package state

import (
	"bytes"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

func TestSameAsSeesDNS(t *testing.T) {
	for i, a := range dnsSettings {
		for j, b := range dnsSettings {
			var copied *catalog.InstanceDNS
			if b != nil {
				c := *b
				if b.TTL != nil {
					c.TTL = new(*b.TTL)
				}
				copied = &c
			}
			if same := (&catalog.Instance{DNS: a}).SameAs(&catalog.Instance{DNS: copied}); same != (i == j) {
				t.Errorf("%+v and %+v: same is %t", a, b, same)
			}
		}
	}
}

// DNS settings survive the log's encoding and a snapshot.
func TestDNSIsKept(t *testing.T) {
	for i, want := range dnsSettings {
		data, err := command.Encode(&command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "a", Name: "a", DNS: want}})
		if err != nil {
			t.Fatal(err)
		}
		if mentioned := bytes.Contains(data, []byte(`"DNS"`)); mentioned != (want != nil) {
			t.Errorf("%d: the command is %s", i, data)
		}
		c, err := command.Decode(data)
		if err != nil {
			t.Fatal(err)
		}
		s, back := New(), New()
		if _, err := s.Apply(1, c); err != nil {
			t.Fatal(err)
		}
		var disk bytes.Buffer
		if err := s.Snapshot().Persist(&disk); err != nil {
			t.Fatal(err)
		}
		if err := back.Restore(&disk); err != nil {
			t.Fatal(err)
		}
		if got := back.Snapshot().Instance("n", "a").DNS; !got.Equal(want) {
			t.Errorf("%d: %+v came back, not %+v", i, got, want)
		}
	}
}

// dnsSettings are pairwise different.
var dnsSettings = []*catalog.InstanceDNS{
	nil, {Priority: catalog.DefaultPriority}, {Priority: 0}, {Priority: 1, TTL: new(time.Duration(0))}, {Priority: 1, TTL: new(time.Minute)},
	{Priority: 1, ALPN: []string{"h2"}}, {Priority: 1, ALPN: []string{"h2", "h3"}}, {Priority: 1, ALPN: []string{"h3", "h2"}},
}

func TestLocalityOfEntries(t *testing.T) {
	s := newScript(t,
		&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1", Locality: &catalog.Locality{Region: "eu", Zone: "a"}}, Instance: &catalog.Instance{ID: "inherits", Name: "web"}},
		&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "says", Name: "web", Locality: &catalog.Locality{Region: "us", Zone: ""}}},
		&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}, Instance: &catalog.Instance{ID: "unknown", Name: "web", Locality: &catalog.Locality{}}})
	for i, want := range []catalog.Locality{{Region: "eu", Zone: "a"}, {Region: "us", Zone: ""}, {}} {
		if got := s.state.Snapshot().Entries("web")[i].Locality(); got != want {
			t.Errorf("instance %d: %+v, want %+v", i, got, want)
		}
	}
	before := s.state.Snapshot().ServiceIndex("web")
	s.do(&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1", Locality: &catalog.Locality{Region: "eu", Zone: "b"}}})
	if !fired(before.Changed) || s.state.Snapshot().Entries("web")[0].Locality().Zone != "b" {
		t.Error("a node moved to another zone without a word")
	}
}
