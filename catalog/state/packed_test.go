package state

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/packed"
	"muster/catalog/internal/testfill"
)

// Packing preserves any value in any field, because other releases' logs and forged ones may hold anything.
func TestPackingRoundTrip(t *testing.T) {
	t.Run("nodes", rapid.MakeCheck(roundTrips(packed.PackNode, packed.UnpackNode)))
	t.Run("instances", rapid.MakeCheck(roundTrips(packed.PackInstance, packed.UnpackInstance)))
	t.Run("checks", rapid.MakeCheck(roundTrips(packed.PackCheck, packed.UnpackCheck)))
}

func roundTrips[T, P any](pack func(*T) P, unpack func(P) *T) func(*rapid.T) {
	return func(t *rapid.T) {
		want := rapid.Make[T]().Draw(t, "row")
		if i, is := any(&want).(*catalog.Instance); is && i.Mesh != nil {
			i.Mesh.Proxy, i.Mesh.Connect = json.RawMessage(`{"a":1}`), nil
		}
		got := unpack(pack(&want))
		if asJSON(t, got) != asJSON(t, &want) {
			t.Fatalf("%s\nbecame\n%s", asJSON(t, &want), asJSON(t, got))
		}
	}
}

func asJSON(t *rapid.T, row any) string {
	body, err := json.Marshal(row)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// This fails for a new field that packing omits.
func TestEveryFieldIsPacked(t *testing.T) {
	for _, pair := range []struct{ want, got any }{
		{filledRow[catalog.Node](), packed.UnpackNode(packed.PackNode(filledRow[catalog.Node]()))},
		{filledRow[catalog.Instance](), packed.UnpackInstance(packed.PackInstance(filledRow[catalog.Instance]()))},
		{filledRow[catalog.Check](), packed.UnpackCheck(packed.PackCheck(filledRow[catalog.Check]()))},
	} {
		if !reflect.DeepEqual(pair.got, pair.want) {
			t.Errorf("%+v\nbecame\n%+v", pair.want, pair.got)
		}
	}
}

// filledRow returns a row without zero fields.
func filledRow[T any]() *T {
	row := new(T)
	testfill.Fill(reflect.ValueOf(row).Elem(), func() string { return "some text" })
	return row
}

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
