package resolve_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"muster/dns/resolve"
)

func TestRecursorRules(t *testing.T) {
	type domains = map[string][]string
	one, two := []string{"10.0.0.1"}, []string{"ns.corp:54", "fd00::1"}
	for _, c := range []struct {
		domains domains
		want    string // the rules, or the start of the problem
	}{
		{domains{"Corp.Example.": two, "_msdcs.corp": one}, "map[_msdcs.corp.:[10.0.0.1:53] corp.example.:[ns.corp:54 [fd00::1]:53]]"},
		{domains{"10.0.0.0/8": one, "fd00::/8": one}, "map[10.in-addr.arpa.:[10.0.0.1:53] d.f.ip6.arpa.:[10.0.0.1:53]]"},
		{domains{"10.2.0.0/15": one, "10.3.0.0/16": two[:1]}, "map[2.10.in-addr.arpa.:[10.0.0.1:53] 3.10.in-addr.arpa.:[ns.corp:54]]"},
		{domains{"0.0.0.0/0": one}, "map[in-addr.arpa.:[10.0.0.1:53]]"},
		{domains{"corp": one, "CORP.": one}, `corp: "corp." has recursors under "CORP." too`},
		{domains{"10.0.0.0/8": one, "10.in-addr.arpa": two}, `10.in-addr.arpa: "10.in-addr.arpa." has recursors under "10.0.0.0/8" too`},
		{domains{"fd00::/8": one, "D.F.ip6.arpa.": two}, `fd00::/8: "d.f.ip6.arpa." has recursors under "D.F.ip6.arpa." too`},
		{domains{"10.2.0.0/15": one, "3.10.in-addr.arpa": two[:1]}, "map[2.10.in-addr.arpa.:[10.0.0.1:53] 3.10.in-addr.arpa.:[ns.corp:54]]"},
		{domains{"corp": {}}, "corp: has no recursor"},
		{domains{"corp": {"10.0.0.256"}}, `corp[0]: "10.0.0.256" is neither an address nor a host name`},
		{domains{"corp": {"ns:0"}}, `corp[0]: "ns:0" is neither`},
		{domains{".": one}, `.: "." is every name: write its recursors under recursors`},
		{domains{"*.corp": one}, `*.corp: "*.corp" is neither a domain`},
		{domains{"10.0.0.0": one}, `10.0.0.0: "10.0.0.0" is neither a domain`},
		{domains{"dc2.consul": one}, `dc2.consul: "dc2.consul" is in the zone consul.`},
		{domains{"10.9.1.0/24": one}, `10.9.1.0/24: "10.9.1.0/24" is in the zone 9.10.in-addr.arpa.`},
	} {
		cfg := resolve.DefaultConfig()
		cfg.RecursorDomains, cfg.ReverseNetworks = c.domains, []netip.Prefix{netip.MustParsePrefix("10.9.0.0/16")}
		got := fmt.Sprint(cfg.RecursorRules())
		if p := cfg.Validate(); len(p) > 0 {
			got = strings.TrimPrefix(p[0].Field, "dns_config.recursor_domains.") + ": " + p[0].Message
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%v: %s, want %s", c.domains, got, c.want)
		}
	}
}
