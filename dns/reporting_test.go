package dns_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// Instances whose agents cannot reach a server are answered only if there are no others, and then as stale.
func TestInstancesWhoseStatusMayBeOutdated(t *testing.T) {
	for _, tc := range []struct {
		name, cutOff, critical, want string
		stale                        bool
	}{
		{"all report", "", "", "a b c", false},
		{"one does not", "b", "", "a c", false},
		{"nor are the others healthy", "b", "a c", "b", true},
		{"none reports", "a b c", "", "a b c", true},
		{"one died before it was cut off", "a b c", "b", "a c", true},
	} {
		s := guardedFleet(t, "a b c", nil)
		for _, n := range []string{"a", "b", "c"} {
			health := &catalog.Check{ID: catalog.SerfHealth, Status: catalog.Passing}
			if strings.Contains(tc.cutOff, n) {
				health.Output = catalog.NoServerOutput
			}
			dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: n}, SkipNodeUpdate: true, Checks: []*catalog.Check{health}})
			if strings.Contains(tc.critical, n) {
				statuses(t, s, n+" critical")
			}
		}
		cfg := resolve.DefaultConfig()
		for _, name := range []string{"web.service.consul.", "_web._tcp.service.consul."} {
			if got := answersOf(t, s, cfg, name, mdns.TypeA); got != tc.want {
				t.Errorf("%s: %s has %s, want %s", tc.name, name, got, tc.want)
			}
		}
		r, err := resolve.NewResolver(cfg)
		if err != nil {
			t.Fatal(err)
		}
		a := r.Resolve(resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA}, resolve.View{Snapshot: s.Snapshot(), Ready: true}, rand.New(rand.NewPCG(1, 2)))
		if a.Stale != tc.stale {
			t.Errorf("%s: stale is %v", tc.name, a.Stale)
		}
	}
}
