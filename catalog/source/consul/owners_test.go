package consul

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
)

func (b *table) owners() *Owners {
	snap := b.state.Snapshot()
	pairs, _ := snap.Pairs(recordPrefix)
	var records []api.Pair
	for _, p := range pairs {
		records = append(records, api.Pair{Key: p.Key, Value: p.Value})
	}
	return newOwners(records, HostsOf(snap))
}

// configure records lists such as "app/=consul", or "off". It needs no answer from Consul.
func (b *table) configure(lists string) {
	var prefixes []KeyPrefix
	for word := range strings.FieldsSeq(lists) {
		if prefix, owner, is := strings.Cut(word, "="); is {
			prefixes = append(prefixes, KeyPrefix{prefix, owner})
		}
	}
	for _, c := range planRecords(b.state.Snapshot(), prefixes, lists != "off") {
		b.apply(c)
	}
	if more := planRecords(b.state.Snapshot(), prefixes, lists != "off"); len(more) > 0 {
		b.t.Errorf("%s: the records do not settle: %d more commands", lists, len(more))
	}
}

// muster has the key app/a, and a copy of a node.
func TestOwnersOfKeys(t *testing.T) {
	for _, c := range []struct{ settings, key, want string }{
		{"off", "app/a", "nobody"},
		{"app/=consul", "app/a", "consul, syncing"},
		{"app/=consul", "apple", "nobody, syncing"},
		{"app/=consul; app/=muster", "app/deleted", "muster, syncing"},
		{"app/=consul; off", "app/a", "nobody"},
		{"app/=muster; off", "app/a", "muster, moved"},
		{"app/=muster; other/=consul", "app/a", "muster, moved, syncing"},
		{"app/=muster; off; app/=muster", "app/a", "muster, syncing"},
		{"app/=muster; off; a=consul; off", "app/a", "nobody"},
		{"app/=muster; app/x/=consul", "app/x/a", "consul, syncing"},
		{"app/=muster; app/x/=consul", "app/a", "muster, moved, syncing"},
		{"wrong/=muster; off", "wrong/a", "nobody"},
	} {
		b := newTable(t)
		b.configure("")
		writeKeys(b, "a=1")
		b.apply(&command.Register{Node: catalog.Node{Name: "ext", Address: "10.0.0.1", Meta: map[string]string{catalog.MetaCopy: "consul"}}})
		for lists := range strings.SplitSeq(c.settings, "; ") {
			b.configure(lists)
		}
		o, got := b.owners(), "nobody"
		if p := o.Key(c.key); p != nil {
			if got = p.Owner; p.Moved {
				got += ", moved"
			}
		}
		if shown := o.CompareKeys(map[string]string{c.key: "1"}, nil)[0].Owner; !strings.HasPrefix(c.want, cmp.Or(shown, "nobody")) {
			t.Errorf("after %s, compare shows the owner %q for %s", c.settings, shown, c.key)
		}
		if o.Syncing {
			got += ", syncing"
		}
		if got != c.want {
			t.Errorf("after %s, %s belongs to %q, want %q", c.settings, c.key, got, c.want)
		}
	}
}

func TestOnlyCopied(t *testing.T) {
	muster, consul := newTable(t), newTable(t)
	consul.set("server 10.0.0.9 consul:8300")
	consul.set("h1 10.0.0.1 api:80 web:81")
	consul.apply(&command.Register{Node: catalog.Node{Name: "rds", Address: "10.1.0.1"}, Instance: &catalog.Instance{ID: "db", Name: "db", Weights: catalog.DefaultWeights}})
	consul.apply(&command.Register{Node: catalog.Node{Name: "printer", Address: "10.1.0.2"}})
	converge(t, muster, consul)
	muster.set("h1 10.0.0.1 api:80")
	if got, want := fmt.Sprintf("%q", muster.owners().OnlyCopied("")), `["host h1-consul: web" "external node printer" "external node rds: db"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStandby(t *testing.T) {
	muster, consul := newTable(t), newTable(t)
	consul.set("server 10.0.0.9 consul:8300")
	consul.set("h1 10.0.0.1 api:80 web:81")
	// Each step runs an import and the leader's duty, twice.
	step := func(want string) {
		t.Helper()
		for range 2 {
			for _, h := range HostsOf(consul.state.Snapshot()) {
				for _, c := range muster.owners().Standby(h) {
					muster.apply(c.command())
				}
			}
			nodes, _ := muster.state.Snapshot().Nodes()
			for _, c := range planHandOver(muster.state.Snapshot(), nodes) {
				muster.apply(c.command())
			}
			if got := muster.String(); got != want {
				t.Fatalf("muster has %s, want %s", got, want)
			}
		}
	}
	step("~h1 10.0.0.1 api:80 web:81")
	if h := muster.owners().nodes["h1"]; h.health(h.Instances[0]) != catalog.Critical {
		t.Error("an instance that waits for its agent is healthy")
	}
	if commands := planRecords(muster.state.Snapshot(), nil, false); len(commands) > 0 {
		t.Errorf("an import leaves %d records", len(commands))
	}
	muster.set("h1 10.0.0.1 api:80")
	step("h1 10.0.0.1 api:80; ~h1-consul 10.0.0.1 web:81")
	muster.set("h1 10.0.0.1 web:81")
	step("h1 10.0.0.1 api:80 web:81")

	consul.set("h2 10.0.0.2 db:82")
	converge(t, muster, consul)
	consul.set("h2 10.0.0.2 later:83")
	step("h1 10.0.0.1 api:80 web:81; ~h2 10.0.0.2 db:82; ~server 10.0.0.9") // the copy of a sync still answers
}
