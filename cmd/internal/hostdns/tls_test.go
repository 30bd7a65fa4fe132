package hostdns

import (
	"net/netip"
	"strings"
	"testing"
)

// TestPlanOverTLS makes plans for a remote agent with DNS over TLS.
func TestPlanOverTLS(t *testing.T) {
	target := Target{Server: netip.MustParseAddrPort("192.0.2.7:853"), Zones: []string{"consul"}, TLSName: "dns.example.com"}
	const v258 = library + "258.so"
	for name, tc := range map[string]struct {
		kind    Kind
		files   map[string]string
		want    map[string]string // a substring of each file
		refused string
	}{
		"systemd-resolved": {Resolved, nil, map[string]string{resolvedPath: "[Resolve]\nDNS=192.0.2.7:853#dns.example.com\nDNSOverTLS=yes\nDomains=~consul\n"}, ""},
		"systemd 258": {Resolved, map[string]string{v258: ""}, map[string]string{
			resolvedPath: "[Resolve]\nDNSOverTLS=yes\n", delegatePath: "[Delegate]\nDNS=192.0.2.7:853#dns.example.com\nDomains=~consul\n"}, ""},
		"unbound": {Unbound, map[string]string{unboundMain: debianUnbound}, map[string]string{
			"/etc/unbound/unbound.conf.d/muster.conf": "  stub-addr: 192.0.2.7@853#dns.example.com\n  stub-tls-upstream: yes\n"}, ""},
		"dnsmasq": {Dnsmasq, map[string]string{dnsmasqMain: fedoraDnsmasq}, nil, "dnsmasq does not support TLS"},
	} {
		p, err := NewPlan(newHost(t, tc.files), &Detection{Kind: tc.kind}, target, nil)
		if err != nil || p.Refused != tc.refused || len(p.Files) != len(tc.want) {
			t.Errorf("%s: %+v, %v", name, p, err)
			continue
		}
		for _, f := range p.Files {
			if want := tc.want[f.Path]; want == "" || !strings.Contains(f.Text, want) {
				t.Errorf("%s: %s has %q, want %q", name, f.Path, f.Text, want)
			}
		}
	}
	target.TLSName = "a\nDNS=192.0.2.9"
	if target.Validate() == nil {
		t.Error("a name with a line break may stand in a configuration")
	}
}
