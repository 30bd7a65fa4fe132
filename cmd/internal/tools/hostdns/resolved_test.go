package hostdns

import (
	"context"
	"net/netip"
	"strings"
	"testing"
)

// TestResolvedWithServers plans for hosts whose systemd-resolved has global servers already.
func TestResolvedWithServers(t *testing.T) {
	const (
		main     = "/etc/systemd/resolved.conf"
		dir      = "/etc/systemd/resolved.conf.d/"
		one      = "[Resolve]\nDNS=192.0.2.53\n"
		joins    = resolvedPath + " [Resolve]\nDNS=127.0.0.1:8600\n"
		replaces = " [Resolve]\nDNS=\nDNS=127.0.0.1:8600\nDomains=~consul\n"
	)
	type files = map[string]string
	for name, c := range map[string]struct {
		files     files
		recursors string
		want      string // a substring of the files, the refusal, the steps and the notes
	}{
		"a comment":         {files{main: "[Resolve]\n#DNS=192.0.2.53\nFallbackDNS=192.0.2.9\n"}, "", joins},
		"muster, by hand":   {files{dir + "consul.conf": "[Resolve]\nDNS=127.0.0.1:8600\n"}, "", joins},
		"cleared":           {files{main: one, dir + "a.conf": "[Resolve]\nDNS=\n"}, "", joins},
		"hidden":            {files{"/usr/lib/systemd/resolved.conf.d/a.conf": one, dir + "a.conf": "#\n"}, "", joins},
		"with delegates":    {files{main: one, library + "258.so": ""}, "", delegatePath},
		"muster forwards":   {files{main: one}, "192.0.2.53:53", resolvedPath + replaces},
		"again":             {files{main: one, resolvedPath: withHeader("[Resolve]\nDNS=\n")}, "192.0.2.53", resolvedPath + replaces},
		"to some of them":   {files{main: one + "DNS=192.0.2.54"}, "192.0.2.53", "192.0.2.54 will get no more queries"},
		"in a later file":   {files{dir + "upstream.conf": one}, "192.0.2.53", resolvedLastPath + replaces},
		"in the last file":  {files{dir + "zzz.conf": one}, "192.0.2.53", "rename zzz.conf"},
		"over TLS":          {files{main: one + "DNSOverTLS=yes\n"}, "192.0.2.53", "muster forwards without TLS"},
		"muster has others": {files{main: one}, "198.51.100.1", main + " has DNS=192.0.2.53, and"},
		"muster has none": {files{main: "[Resolve]\nDNS=192.0.2.53#ns.example junk \\\n 192.0.2.54:5353%eth0\nDNS=fe80::1%eth0 [fd00::1]:54\n"}, "",
			`add {"recursors": ["192.0.2.53", "192.0.2.54:5353", "fe80::1%eth0", "[fd00::1]:54"]}`},
	} {
		target := defaultTarget()
		target.Recursors = strings.Fields(c.recursors)
		p, err := NewPlan(newHost(t, c.files), &Detection{Kind: Resolved}, target, nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := p.Refused + strings.Join(append(p.Steps, p.Notes...), "\n")
		for _, f := range p.Files {
			body, _ := bodyOf(f.Text)
			got += f.Path + " " + body
		}
		if !strings.Contains(got, c.want) || (p.Refused == "") != (len(p.Files) == 1) {
			t.Errorf("%s: %s\nwant %s", name, got, c.want)
		}
	}
}

func TestCheckFindsASecondGlobalServer(t *testing.T) {
	const (
		main    = "/etc/systemd/resolved.conf"
		later   = "/etc/systemd/resolved.conf.d/vpn.conf"
		outside = "[Resolve]\nDNS=192.0.2.53\n"
	)
	joins := withHeader("[Resolve]\nDNS=127.0.0.1:8600\n")
	replaces := withHeader("[Resolve]\nDNS=\nDNS=127.0.0.1:8600\n")
	query := func(_ context.Context, server netip.AddrPort, _ string) (Reply, error) {
		if server.String() == "192.0.2.53:53" {
			return Reply{Rcode: "NXDOMAIN"}, nil
		}
		return Reply{Rcode: "NOERROR", Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}, nil
	}

	type files = map[string]string
	for name, tt := range map[string]struct {
		files files
		ok    bool
	}{
		"muster is alone":           {files{resolvedPath: joins}, true},
		"a server is added":         {files{resolvedPath: joins, main: outside}, false},
		"muster has replaced it":    {files{resolvedPath: replaces, main: outside}, true},
		"a later file adds it":      {files{resolvedPath: replaces, later: outside}, false},
		"both are written by hand":  {files{main: outside + "DNS=127.0.0.1:8600\n"}, false},
		"the other one is an agent": {files{resolvedPath: joins, main: "[Resolve]\nDNS=192.0.2.7:8600\n"}, true},
		"a delegate has the zone":   {files{main: outside}, true},
	} {
		tt.files["/etc/resolv.conf"] = "nameserver 127.0.0.53\n"
		c := &Checker{Host: newHost(t, tt.files), Query: query}
		target := defaultTarget()

		r, err := c.Check(t.Context(), &target, Resolved, ListenAddr(Resolved, nil), "web.service.consul")
		if err != nil || r.OK != tt.ok {
			t.Errorf("%s: %+v, %v; want OK to be %t", name, r, err, tt.ok)
		}
	}
}
