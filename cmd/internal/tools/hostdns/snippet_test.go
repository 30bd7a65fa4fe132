package hostdns

import (
	"net/netip"
	"os"
	"strings"
	"testing"
)

// With default settings, the generated files equal the examples in contrib.
func TestSnippetsMatchContrib(t *testing.T) {
	target := withReverse()
	for _, tc := range []struct {
		got   string
		files []string
	}{
		{resolvedText(&target, "Resolve"), []string{"systemd-resolved/consul.conf", "systemd-resolved/reverse.conf"}},
		{resolvedText(&Target{Server: target.Server, Zones: target.Zones}, "Delegate"), []string{"systemd-resolved/consul.dns-delegate"}},
		{dnsmasqText(&target), []string{"dnsmasq/consul.conf", "dnsmasq/reverse.conf"}},
		{unboundText(&target), []string{"unbound/consul.conf", "unbound/reverse.conf"}},
	} {
		var want strings.Builder
		for i, file := range tc.files {
			text, err := os.ReadFile("../../../../contrib/" + file)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(text)) {
				if !strings.HasPrefix(line, "#") && !(i > 0 && line == "[Resolve]\n") {
					want.WriteString(line)
				}
			}
		}
		if tc.got != want.String() {
			t.Errorf("%v: written is\n%s\nand shipped\n%s", tc.files, tc.got, want.String())
		}
	}
}

func TestSnippetsForOtherTargets(t *testing.T) {
	target := Target{Server: netip.MustParseAddrPort("[2001:db8::53]:8600"), Zones: []string{"consul", "dc.example"}, Reverse: []netip.Prefix{netip.MustParsePrefix("2001:db8::/32")}}
	for name, tc := range map[string]struct{ got, want string }{
		"resolved": {resolvedText(&target, "Resolve"), "[Resolve]\nDNS=[2001:db8::53]:8600\nDomains=~consul\nDomains=~dc.example\nDomains=~8.b.d.0.1.0.0.2.ip6.arpa\n"},
		"dnsmasq": {dnsmasqText(&target), "server=/consul/2001:db8::53#8600\nrebind-domain-ok=/consul/\nserver=/dc.example/2001:db8::53#8600\n" +
			"rebind-domain-ok=/dc.example/\nrev-server=2001:db8::/32,2001:db8::53#8600\n"},
		"unbound": {unboundText(&target), `server:
  domain-insecure: "consul"
  private-domain: "consul"
  domain-insecure: "dc.example"
  private-domain: "dc.example"
stub-zone:
  name: "consul"
  stub-addr: 2001:db8::53@8600
stub-zone:
  name: "dc.example"
  stub-addr: 2001:db8::53@8600
server:
  local-zone: "8.b.d.0.1.0.0.2.ip6.arpa." transparent
  domain-insecure: "8.b.d.0.1.0.0.2.ip6.arpa"
stub-zone:
  name: "8.b.d.0.1.0.0.2.ip6.arpa"
  stub-addr: 2001:db8::53@8600
`},
	} {
		if tc.got != tc.want {
			t.Errorf("%s:\n%s\nwant\n%s", name, tc.got, tc.want)
		}
	}
}

const (
	anchorDS  = "6013 13 2 1d8a1ea4e277"
	reverseDS = "6013 13 2 0cd157211068"
)

// signedTarget returns a target with trust anchors.
func signedTarget(t *testing.T) Target {
	t.Helper()
	target := withReverse()
	target.Zones = []string{"consul", "unsigned.example"}
	if err := target.Trust([]Anchor{{"consul", anchorDS}, {"10.in-addr.arpa", reverseDS}, {"0/25.2.0.192.in-addr.arpa", anchorDS}}); err != nil {
		t.Fatal(err)
	}
	return target
}

// Resolvers validate exactly the zones that muster signs.
func TestPlanOfSignedZones(t *testing.T) {
	dropped := map[string]string{anchorsPath: fileText(anchorsPath, "old\n")}
	for name, tc := range map[string]struct {
		kind   Kind
		files  map[string]string
		target Target
		path   string
		want   string // a substring of the file, or its action
		lacks  string
		drops  bool
	}{
		"unbound": {Unbound, map[string]string{unboundMain: debianUnbound}, signedTarget(t), "/etc/unbound/unbound.conf.d/muster.conf",
			`  trust-anchor: "consul. DS 6013 13 2 1d8a1ea4e277"
  private-domain: "consul"
  domain-insecure: "unsigned.example"
  private-domain: "unsigned.example"
`, `domain-insecure: "consul"`, false},
		"unbound, reverse": {Unbound, map[string]string{unboundMain: debianUnbound}, signedTarget(t), "/etc/unbound/unbound.conf.d/muster.conf",
			`  local-zone: "10.in-addr.arpa." transparent
  trust-anchor: "10.in-addr.arpa. DS 6013 13 2 0cd157211068"
`, `domain-insecure: "10`, false},
		"unbound, no longer signed": {Unbound, map[string]string{unboundMain: debianUnbound, "/etc/unbound/unbound.conf.d/muster.conf": withHeader("server:\n  trust-anchor: x\n")}, defaultTarget(),
			"/etc/unbound/unbound.conf.d/muster.conf", `domain-insecure: "consul"`, "trust-anchor", true},
		"resolved": {Resolved, nil, signedTarget(t), anchorsPath,
			"\nconsul. IN DS 6013 13 2 1d8a1ea4e277\n10.in-addr.arpa. IN DS 6013 13 2 0cd157211068\n", "#", false},
		"resolved, in place":         {Resolved, map[string]string{anchorsPath: fileText(anchorsPath, "consul. IN DS 6013 13 2 1d8a1ea4e277\n10.in-addr.arpa. IN DS 6013 13 2 0cd157211068\n")}, signedTarget(t), anchorsPath, "keep", "", false},
		"resolved, no longer signed": {Resolved, dropped, defaultTarget(), anchorsPath, "remove", "", true},
		"dnsmasq that validates": {Dnsmasq, map[string]string{dnsmasqMain: fedoraDnsmasq, "/etc/dnsmasq.d/a.conf": "dnssec # all names\n"}, signedTarget(t), "/etc/dnsmasq.d/muster.conf",
			"\ntrust-anchor=consul,6013,13,2,1d8a1ea4e277\ntrust-anchor=10.in-addr.arpa,6013,13,2,0cd157211068\n", "", false},
		"dnsmasq that does not": {Dnsmasq, map[string]string{dnsmasqMain: fedoraDnsmasq + "#dnssec\n"}, signedTarget(t), "/etc/dnsmasq.d/muster.conf", "server=/consul/", "trust-anchor", false},
		"dnsmasq of NetworkManager": {NetworkManager, map[string]string{"/etc/NetworkManager/NetworkManager.conf": "[main]\ndns=dnsmasq\n", "/etc/NetworkManager/dnsmasq.d/a": "dnssec\n"}, signedTarget(t), nmDnsmasqPath,
			"\ntrust-anchor=consul,", "", false},
	} {
		h := newHost(t, tc.files)
		p, err := NewPlan(h, &Detection{Kind: tc.kind}, tc.target, nil)
		if err != nil || p.Refused != "" {
			t.Errorf("%s: %+v, %v", name, p, err)
			continue
		}
		if drops := p.DropsAnchors(h); drops != tc.drops {
			t.Errorf("%s: drops anchors: %v, want %v", name, drops, tc.drops)
		}
		found := false
		for _, f := range p.Files {
			if f.Path == tc.path {
				text := string(f.Action) + "\n" + f.Text
				found = strings.Contains(text, tc.want) && (tc.lacks == "" || !strings.Contains(text, tc.lacks))
			}
		}
		if !found {
			t.Errorf("%s: %+v\nwant %s with %q and without %q", name, p.Files, tc.path, tc.want, tc.lacks)
		}
	}
}

func TestTrust(t *testing.T) {
	for _, ds := range []string{"", "1 13 2", "1 13 2 xyz", "1 13 2 ab cd", "70000 13 2 ab", "1 13 2 ab\"\nserver:"} {
		target := defaultTarget()
		if err := target.Trust([]Anchor{{"consul", anchorDS}, {"consul", ds}}); err == nil || len(target.Anchors) > 0 {
			t.Errorf("%q passes as a trust anchor", ds)
		}
	}
}

// Undo finds the trust anchor file, although its comments start with a semicolon.
func TestUndoRemovesAnchors(t *testing.T) {
	text := fileText(anchorsPath, "consul. IN DS 1 13 2 ab\n")
	for want, text := range map[Action]string{Remove: text, Refuse: text + "x. IN DS 1 13 2 ab\n"} {
		found, err := PlanUndo(newHost(t, map[string]string{anchorsPath: text}), Resolved)
		if err != nil || len(found) != 1 || found[0].Path != anchorsPath || found[0].Action != want {
			t.Errorf("%+v, %v, want to %s %s", found, err, want, anchorsPath)
		}
	}
}
