package resolve_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// The statuses and the exceptions together must give the records in the answer.
func TestExceptionsAgreeWithAnswers(t *testing.T) {
	passing := catalog.Check{Status: catalog.Passing}
	critical := catalog.Check{Status: catalog.Critical}
	late := catalog.Check{Status: catalog.Passing, Condition: health.Late}
	exclude := func(kind state.ExclusionKind, ids ...string) (all []state.Exclusion) {
		for _, id := range ids {
			all = append(all, state.Exclusion{Node: "n1", ID: id, Kind: kind})
		}
		return all
	}

	for _, tt := range []struct {
		name        string
		check       catalog.Check // of the instance a; b has none
		excluded    []state.Exclusion
		view        resolve.View
		onlyPassing bool
		want        string // ID=IN for each exception
	}{
		{name: "all pass", check: passing},
		{name: "a failure is committed", check: critical, excluded: exclude(state.Failed, "a")},
		{name: "a failure is only announced", check: passing, excluded: exclude(state.Failed, "a"), want: "a=false"},
		{name: "so is a deregistration", check: passing, excluded: exclude(state.Removed, "a", "b"), want: "a=false b=false"},
		{name: "gossip misses a host", check: passing, excluded: exclude(state.HostDown, "a"), want: "a=false"},
		{name: "it was the last", check: critical, excluded: exclude(state.HostDown, "b"), want: "b=true"},
		{name: "late", check: late, want: "a=false"},
		{name: "late in a stale copy", check: late, view: resolve.View{Age: time.Minute}, want: "a=true"},
		{name: "only_passing", check: catalog.Check{Status: catalog.Warning}, onlyPassing: true, want: "a=false"},
		{name: "the token is revoked", check: passing, want: "a=false b=false",
			view: resolve.View{Access: resolve.NewAccess(acl.Caller{}, errors.New("ACL not found"))}},
	} {
		s := dnstest.Catalog(t, "node n1 10.0.0.1")
		register := func(id, address string, checks ...*catalog.Check) *command.Register {
			i := &catalog.Instance{ID: id, Name: "web", Address: address, Weights: catalog.DefaultWeights}
			return &command.Register{Node: *s.Snapshot().Node("n1"), Instance: i, Checks: checks}
		}
		tt.check.ID = "up"
		tt.check.ServiceID = "a"
		dnstest.Apply(t, s, &command.SetLevel{Level: catalog.Level}, register("a", "10.1.0.1", &tt.check), register("b", "10.1.0.2"))

		overlay := state.NewOverlay(s)
		overlay.Set(tt.excluded)
		tt.view.Snapshot = overlay.Snapshot()
		tt.view.Ready = true
		r := resolver(t, func(c *resolve.Config) { c.OnlyPassing = tt.onlyPassing })

		in := map[string]bool{"a": tt.check.Status.Healthy(), "b": true}
		exceptions, failure := r.Exceptions(tt.view)
		var got []string
		for _, x := range exceptions {
			in[x.Instance.ID] = x.In
			got = append(got, fmt.Sprintf("%s=%t", x.Instance.ID, x.In))
		}
		if failure != nil || strings.Join(got, " ") != tt.want {
			t.Errorf("%s: %q, %v; want %q", tt.name, got, failure, tt.want)
		}

		q := resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA}
		answer := fmt.Sprint(r.Resolve(q, tt.view, rand.New(rand.NewPCG(1, 1))).Answer)
		if strings.Contains(answer, "10.1.0.1") != in["a"] || strings.Contains(answer, "10.1.0.2") != in["b"] {
			t.Errorf("%s: the exceptions promise %v, and DNS answers %s", tt.name, in, answer)
		}
	}
}

func TestExceptionsOfHostsThatCallersCannotUse(t *testing.T) {
	for _, tc := range []struct{ name, instances, want string }{
		{"loopback of another host", "n1, n2 addr=127.0.1.1, n3 addr=::1, me addr=127.0.0.1", "n2:loopback n3:loopback"},
		{"all are on loopback", "n1 addr=127.0.0.1, n2 addr=127.0.0.1", ""},
		{"a failure explains it already", "n1, n2 addr=127.0.0.1 status=critical", ""},
		{"out of reach", "n1, far1", "far1"},
		{"too few are in reach", "n1, far1, far2, far3, far4", ""},
	} {
		rows := webOn(t, tc.instances)
		nodes, _ := rows.Snapshot().Nodes()
		for _, n := range nodes {
			mustApply(t, rows, &command.Register{Node: *n, Checks: []*catalog.Check{health.NodeCheck(n.Name, health.Alive)}})
		}

		exceptions, _ := resolver(t, onNode("me")).Exceptions(viewWithFarNodes(rows))

		var out []string
		for _, x := range exceptions {
			switch {
			case x.In:
				t.Errorf("%s: %s counts as in DNS", tc.name, x.Instance.Node)
			case x.OnLoopback:
				out = append(out, x.Instance.Node+":loopback")
			default:
				out = append(out, x.Instance.Node)
			}
		}
		if got := strings.Join(out, " "); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestExceptionsWithoutACatalog(t *testing.T) {
	if _, failure := resolver(t, nil).Exceptions(resolve.View{}); failure == nil || failure.Kind != resolve.NotReady {
		t.Errorf("the failure is %v", failure)
	}
}
