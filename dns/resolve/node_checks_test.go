package resolve_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/resolve"
)

// nodeWithChecks returns a catalog with one node, which has the checks and so many instances of web at 10.0.0.2.
func nodeWithChecks(t *testing.T, instances int, checks ...*catalog.Check) *state.State {
	rows := state.New()
	node := catalog.Node{Name: "n", Address: "10.0.0.1"}
	mustApply(t, rows, &command.Register{Node: node, Checks: checks})
	for n := range instances {
		i := &catalog.Instance{ID: fmt.Sprint("web", n), Name: "web", Address: "10.0.0.2", Weights: catalog.DefaultWeights}
		mustApply(t, rows, &command.Register{Node: node, Instance: i})
	}
	return rows
}

func TestPreparedQueriesThatIgnoreChecksSeeTheOthers(t *testing.T) {
	failing := func(id string) *catalog.Check { return &catalog.Check{ID: id, Status: catalog.Critical} }
	for ignored, want := range map[string]string{"a b": "NXDOMAIN", "a b c": "b"} {
		rows := nodeWithChecks(t, 1, failing("a"), failing("b"), failing("c"))
		mustApply(t, rows, &command.SetPreparedQuery{Query: catalog.PreparedQuery{
			ID: "00000000-0000-0000-0000-000000000001", Name: "q",
			Service: catalog.ServiceQuery{Service: "web", IgnoreCheckIDs: strings.Fields(ignored)},
		}})

		if got := answersOf(t, rows, resolve.DefaultConfig(), "q.query.consul.", mdns.TypeA); got != want {
			t.Errorf("ignoring %q gives %q, want %q", ignored, got, want)
		}
	}
}

func TestExplanationsListAllChecksOfANodeUpToALimit(t *testing.T) {
	check := &catalog.Check{ID: "disk", Status: catalog.Passing, Notes: strings.Repeat("x", 1<<20)}
	for instances, want := range map[int]catalog.Code{3: "", 100: catalog.TooLarge} {
		view := resolve.View{Snapshot: nodeWithChecks(t, instances, check).Snapshot(), Ready: true}

		for _, ask := range []string{"web.service.consul A", "2.0.0.10.in-addr.arpa PTR"} {
			e := resolver(t, nil).Explain(question(t, ask), view, rand.New(rand.NewPCG(1, 1)))
			if catalog.CodeOf(e.Err) != want || len(e.Answer.Answer) != 1 {
				t.Fatalf("%s with %d instances: the error is %v, and the answer %v", ask, instances, e.Err, e.Answer.Answer)
			}
			if want == "" && len(e.Steps[0].Considered[2].Checks) != 1 {
				t.Errorf("%s: the node's passing check is missing", ask)
			}
		}
	}
}

func TestTheAdditionalSectionHasALimit(t *testing.T) {
	const instances = 400
	meta := map[string]string{"large": strings.Repeat("x", 60_000)}

	for name, c := range map[string]struct {
		address string
		withTXT bool
	}{
		"each target repeats the node's metadata": {address: "fd00::%d", withTXT: true},
		"each target is a large service":          {address: "t%d.other.service.consul"},
	} {
		rows := state.New()
		node := catalog.Node{Name: "n", Address: "10.0.0.1"}
		var tags []string
		for n := range instances {
			tags = append(tags, fmt.Sprint("t", n))
		}
		for n := range instances {
			web := &catalog.Instance{ID: fmt.Sprint("web", n), Name: "web", Address: fmt.Sprintf(c.address, n)}
			other := &catalog.Instance{ID: fmt.Sprint("other", n), Name: "other", Address: fmt.Sprint("fd01::", n), Tags: tags}
			mustApply(t, rows, &command.Register{Node: node, Instance: web})
			mustApply(t, rows, &command.Register{Node: node, Instance: other})
		}
		node.Meta = meta
		mustApply(t, rows, &command.Register{Node: node})

		r := resolver(t, func(cfg *resolve.Config) { cfg.EnableAdditionalNodeMetaTXT = c.withTXT })
		view := resolve.View{Snapshot: rows.Snapshot(), Ready: true}
		a := r.Resolve(question(t, "web.service.consul SRV"), view, rand.New(rand.NewPCG(1, 1)))

		size := 0
		for _, rr := range a.Extra {
			size += mdns.Len(rr)
		}
		if len(a.Answer) != instances || size == 0 || size > 5<<20 {
			t.Errorf("%s: %d records, and %d bytes of additional ones", name, len(a.Answer), size)
		}
	}
}
