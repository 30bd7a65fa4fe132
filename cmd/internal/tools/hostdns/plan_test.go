package hostdns

import (
	"net/netip"
	"strings"
	"testing"
)

func TestPlan(t *testing.T) {
	at53 := defaultTarget()
	at53.Server = netip.MustParseAddrPort("127.0.0.1:53")
	ready := at53
	ready.Recursors = []string{"192.0.2.53"}
	taken := []Listener{{Protocol: "tcp", Addr: netip.MustParseAddrPort("127.0.0.1:53"), PID: 9, Program: "dnsmasq"}}
	hidden := []Listener{{Protocol: "udp", Addr: netip.MustParseAddrPort("127.0.0.1:53"), User: "root"}}
	const plain = "nameserver 192.0.2.1\n"
	for name, tc := range map[string]struct {
		kind      Kind
		files     map[string]string
		target    Target
		listeners []Listener
		want      string // "ACTION PATH" of the files, joined by commas
		refused   string // a substring; empty if the plan is not refused
		says      string // a substring of the notes or steps
	}{
		"resolved":                     {Resolved, map[string]string{library + "252.so": ""}, defaultTarget(), nil, "write " + resolvedPath, "", "no network interface has a DNS server"},
		"resolved, no version":         {Resolved, nil, defaultTarget(), nil, "write " + resolvedPath, "", ""},
		"resolved with delegates":      {Resolved, map[string]string{library + "258.so": ""}, defaultTarget(), nil, "write " + delegatePath, "", ""},
		"resolved without ports":       {Resolved, map[string]string{library + "245.so": ""}, defaultTarget(), nil, "", "only on port 53", `{"dns": 53}`},
		"resolved without ports at 53": {Resolved, map[string]string{library + "245.so": ""}, at53, nil, "write " + resolvedPath, "", ""},
		"resolved passed by": {Resolved, map[string]string{"/etc/resolv.conf": "-> /run/systemd/resolve/resolv.conf", "/run/systemd/resolve/resolv.conf": plain},
			defaultTarget(), nil, "write " + resolvedPath, "", "do not use systemd-resolved"},
		"resolved, changed": {Resolved, map[string]string{resolvedPath: withHeader("x") + "y"}, defaultTarget(), nil, "refuse " + resolvedPath, "it was changed", ""},

		"resolved, upgraded":          {Resolved, map[string]string{library + "258.so": "", resolvedPath: withHeader("old")}, defaultTarget(), nil, "write " + delegatePath + ", remove " + resolvedPath, "", ""},
		"resolved, upgraded, changed": {Resolved, map[string]string{library + "258.so": "", resolvedPath: withHeader("old") + "x"}, defaultTarget(), nil, "write " + delegatePath, "", ""},

		"unbound of Debian":         {Unbound, map[string]string{unboundMain: debianUnbound}, defaultTarget(), nil, "write /etc/unbound/unbound.conf.d/muster.conf", "", ""},
		"unbound of Fedora":         {Unbound, map[string]string{unboundMain: fedoraUnbound}, defaultTarget(), nil, "write /etc/unbound/conf.d/muster.conf", "", ""},
		"unbound without includes":  {Unbound, map[string]string{unboundMain: "server:\n"}, defaultTarget(), nil, "", "includes no directory", "include-toplevel:"},
		"unbound without a file":    {Unbound, nil, defaultTarget(), nil, "", "there is no " + unboundMain, "include-toplevel:"},
		"unbound, somebody's":       {Unbound, map[string]string{unboundMain: debianUnbound, "/etc/unbound/unbound.conf.d/muster.conf": "server:\n"}, defaultTarget(), nil, "refuse /etc/unbound/unbound.conf.d/muster.conf", "muster did not write it", ""},
		"unbound, in place":         {Unbound, map[string]string{unboundMain: debianUnbound, "/etc/unbound/unbound.conf.d/muster.conf": withHeader(unboundText(&at53))}, at53, nil, "keep /etc/unbound/unbound.conf.d/muster.conf", "", ""},
		"unbound, of another port":  {Unbound, map[string]string{unboundMain: debianUnbound, "/etc/unbound/unbound.conf.d/muster.conf": withHeader(unboundText(&at53))}, defaultTarget(), nil, "replace /etc/unbound/unbound.conf.d/muster.conf", "", ""},
		"dnsmasq of Debian":         {Dnsmasq, map[string]string{dnsmasqMain: "#\n", dnsmasqDefaults: debianDnsmasq}, defaultTarget(), nil, "write /etc/dnsmasq.d/muster.conf", "", ""},
		"dnsmasq of Fedora":         {Dnsmasq, map[string]string{dnsmasqMain: fedoraDnsmasq}, defaultTarget(), nil, "write /etc/dnsmasq.d/muster.conf", "", ""},
		"dnsmasq of Alpine":         {Dnsmasq, map[string]string{dnsmasqMain: alpineDnsmasq}, defaultTarget(), nil, "write /etc/dnsmasq.d/muster.conf", "", ""},
		"dnsmasq of its own way":    {Dnsmasq, map[string]string{dnsmasqMain: "conf-dir=/srv/dns\n"}, defaultTarget(), nil, "write /srv/dns/muster.conf", "", ""},
		"dnsmasq that takes others": {Dnsmasq, map[string]string{dnsmasqMain: "conf-dir=/etc/dnsmasq.d,*.dns\n"}, defaultTarget(), nil, "", "neither", "conf-dir=/etc/dnsmasq.d/,*.conf"},
		"dnsmasq that leaves .conf": {Dnsmasq, map[string]string{dnsmasqMain: "conf-dir=/etc/dnsmasq.d,.conf\n"}, defaultTarget(), nil, "", "neither", ""},
		"dnsmasq alone":             {Dnsmasq, nil, defaultTarget(), nil, "", "neither", ""},

		"NetworkManager before resolved":  {NetworkManager, map[string]string{"/etc/resolv.conf": stubLink}, defaultTarget(), nil, "write " + resolvedPath, "", "passes the servers"},
		"NetworkManager told of resolved": {NetworkManager, map[string]string{"/etc/resolv.conf": plain, "/etc/NetworkManager/conf.d/dns.conf": "[main]\ndns=systemd-resolved\n"}, defaultTarget(), nil, "write " + resolvedPath, "", "(dns=systemd-resolved in /etc/NetworkManager/conf.d/dns.conf)"},
		"NetworkManager with dnsmasq":     {NetworkManager, map[string]string{"/etc/NetworkManager/NetworkManager.conf": "[main]\nplugins=keyfile\ndns = dnsmasq\n[device]\ndns=no\n"}, defaultTarget(), nil, "write " + nmDnsmasqPath, "", "its own dnsmasq"},
		"NetworkManager, last word":       {NetworkManager, map[string]string{"/usr/lib/NetworkManager/conf.d/a.conf": "[main]\ndns=none\n", "/etc/NetworkManager/conf.d/b.conf": "[main]\ndns=dnsmasq\n"}, defaultTarget(), nil, "write " + nmDnsmasqPath, "", ""},
		"NetworkManager alone":            {NetworkManager, map[string]string{"/etc/resolv.conf": plain}, defaultTarget(), nil, "", "without dnsmasq", "dnsmasq-base"},
		"NetworkManager, dnsmasq there":   {NetworkManager, map[string]string{"/etc/resolv.conf": plain, "/usr/sbin/dnsmasq": ""}, defaultTarget(), nil, "write " + nmPath + ", write " + nmDnsmasqPath, "", "at 127.0.0.1:53"},
		"NetworkManager, after apply":     {NetworkManager, map[string]string{"/usr/sbin/dnsmasq": "", nmPath: withHeader(networkManagerText())}, defaultTarget(), taken, "keep " + nmPath + ", write " + nmDnsmasqPath, "", ""},
		"NetworkManager, port taken":      {NetworkManager, map[string]string{"/usr/sbin/dnsmasq": ""}, defaultTarget(), taken, "", "over tcp by dnsmasq (pid 9)", "elsewhere"},
		"NetworkManager without DNS":      {NetworkManager, map[string]string{"/etc/NetworkManager/conf.d/a.conf": "[main]\ndns=none\n"}, defaultTarget(), nil, "", "leaves DNS to others (dns=none", "-with"},

		"resolv.conf":                 {Resolvconf, map[string]string{"/etc/resolv.conf": plain}, defaultTarget(), nil, "", "does not write to it", `{"ports": {"dns": 53}, "recursors": ["192.0.2.1"]}`},
		"resolv.conf, known recursor": {Resolvconf, map[string]string{"/etc/resolv.conf": plain}, ready, nil, "", "does not write to it", "only nameserver line in /etc/resolv.conf: nameserver 127.0.0.1"},
		"resolv.conf, port taken":     {Resolvconf, map[string]string{"/etc/resolv.conf": plain}, ready, taken, "", "does not write to it", "free port 53 of 127.0.0.1, which dnsmasq (pid 9) uses"},
		"resolv.conf, hidden owner":   {Resolvconf, map[string]string{"/etc/resolv.conf": plain}, defaultTarget(), hidden, "", "does not write to it", "free port 53 of 127.0.0.1, which a process of user root"},
		"resolv.conf, done":           {Resolvconf, map[string]string{"/etc/resolv.conf": "nameserver 127.0.0.1\n"}, ready, nil, "", "does not write to it", "asks 127.0.0.1 first already"},
		"resolv.conf, a fallback":     {Resolvconf, map[string]string{"/etc/resolv.conf": "nameserver 127.0.0.1\n" + plain}, ready, nil, "", "does not write to it", "remove the other nameserver lines"},
		"resolv.conf, socket unit":    {Resolvconf, withSocketUnit(plain, ""), defaultTarget(), hidden, "", "does not write to it", `all other names: {"recursors": ["192.0.2.1"]}`},
		"resolv.conf by openresolv":   {Resolvconf, map[string]string{"/etc/resolv.conf": plain, "/sbin/resolvconf": "#!/bin/sh\n"}, ready, nil, "", "does not write to it", "/sbin/resolvconf -a lo.muster"},
		"resolv.conf by resolvectl":   {Resolvconf, map[string]string{"/etc/resolv.conf": plain, "/usr/sbin/resolvconf": "-> ../bin/resolvectl", "/usr/bin/resolvectl": ""}, ready, nil, "", "does not write to it", "only nameserver line"},
	} {
		h := newHost(t, tc.files)
		p, err := NewPlan(h, &Detection{Kind: tc.kind}, tc.target, tc.listeners)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var files []string
		for _, f := range p.Files {
			files = append(files, string(f.Action)+" "+f.Path)
		}
		output := strings.Join(append(p.Notes, p.Steps...), "\n")
		switch {
		case strings.Join(files, ", ") != tc.want:
			t.Errorf("%s: files %q, want %q", name, files, tc.want)
		case (p.Refused == "") != (tc.refused == "") || !strings.Contains(p.Refused, tc.refused):
			t.Errorf("%s: refused %q, want %q", name, p.Refused, tc.refused)
		case !strings.Contains(output, tc.says):
			t.Errorf("%s: says %q, want %q", name, output, tc.says)
		}
	}
}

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
		t.Error("a name with a line break passes validation")
	}
}
