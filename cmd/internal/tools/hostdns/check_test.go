package hostdns

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	addrs := func(texts ...string) []netip.Addr {
		var out []netip.Addr
		for _, text := range texts {
			out = append(out, netip.MustParseAddr(text))
		}
		return out
	}
	good := Reply{Rcode: "NOERROR", Addrs: addrs("10.0.0.1", "10.0.0.2")}
	nothing := Reply{Rcode: "NXDOMAIN"}
	gone := errors.New("connection refused")
	const muster, stub, far = "127.0.0.1:8600", "127.0.0.53:53", "192.0.2.1:53"
	for name, tc := range map[string]struct {
		conf    string
		kind    Kind
		answers map[string]Reply // by server; other servers do not answer
		program Reply            // the result of Lookup; an empty Rcode means an error
		want    string           // "ok HOP" or "FAIL HOP", joined by commas
		says    string
	}{
		"all well":         {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: good, stub: good}, good, "ok muster, ok resolver, ok resolv.conf, ok program", "10.0.0.1, 10.0.0.2"},
		"another draw":     {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: good, stub: {Rcode: "NOERROR", Addrs: addrs("10.0.0.2", "10.0.0.9")}}, good, "ok muster, ok resolver, ok resolv.conf, ok program", ""},
		"muster is down":   {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{stub: good}, good, "FAIL muster", "muster does not answer at 127.0.0.1:8600: connection refused"},
		"a name of none":   {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: nothing, stub: good}, good, "FAIL muster", "NXDOMAIN, without an address"},
		"not forwarded":    {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: good, stub: nothing}, nothing, "ok muster, FAIL resolver, ok resolv.conf, FAIL program", "systemd-resolved at 127.0.0.53:53 answers NXDOMAIN: it does not ask muster"},
		"distrust":         {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: good, stub: {Rcode: "SERVFAIL"}}, nothing, "ok muster, FAIL resolver, ok resolv.conf, FAIL program", "validates, and rejects muster's answer: sign the zone with"},
		"no answer at all": {"nameserver 192.0.2.1\n", Resolved, map[string]Reply{muster: good, stub: good, far: {Rcode: "SERVFAIL"}}, nothing, "ok muster, ok resolver, FAIL resolv.conf, FAIL program", "answers SERVFAIL: it does not ask muster"},
		"resolver is down": {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: good}, Reply{}, "ok muster, FAIL resolver, ok resolv.conf, FAIL program", "does not answer: connection refused"},
		"a liar":           {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: good, stub: {Rcode: "NOERROR", Addrs: addrs("198.51.100.1")}}, good, "ok muster, FAIL resolver, ok resolv.conf, ok program", "asks another server"},
		"elsewhere":        {"nameserver 192.0.2.1\n", Resolved, map[string]Reply{muster: good, stub: good, far: nothing}, nothing, "ok muster, ok resolver, FAIL resolv.conf, FAIL program", "192.0.2.1, which /etc/resolv.conf asks instead of 127.0.0.53, answers NXDOMAIN"},
		"another that can": {"nameserver 192.0.2.1\n", Resolved, map[string]Reply{muster: good, stub: good, far: good}, good, "ok muster, ok resolver, ok resolv.conf, ok program", ""},
		"hosts first":      {"nameserver 127.0.0.53\n", Resolved, map[string]Reply{muster: good, stub: good}, Reply{Rcode: "NOERROR", Addrs: addrs("127.0.0.1")}, "ok muster, ok resolver, ok resolv.conf, FAIL program", "finds 127.0.0.1, which is not muster's answer"},
		"no resolver":      {"nameserver 127.0.0.1\n", Resolvconf, map[string]Reply{muster: good, "127.0.0.1:53": good}, good, "ok muster, ok resolv.conf, ok program", "127.0.0.1, which /etc/resolv.conf asks, answers"},
		"not at 53":        {"nameserver 127.0.0.1\n", Resolvconf, map[string]Reply{muster: good}, Reply{}, "ok muster, FAIL resolv.conf, FAIL program", "127.0.0.1, which /etc/resolv.conf asks, does not answer"},
		"one far away":     {"nameserver 192.0.2.1\n", Resolvconf, map[string]Reply{muster: good, far: good}, good, "ok muster, ok resolv.conf, ok program", ""},
		"another program":  {"nameserver 127.0.0.53\n", Unbound, map[string]Reply{muster: good, stub: good}, good, "ok muster, FAIL resolver, ok resolv.conf, ok program", "127.0.0.53:53 should be unbound, but is systemd-resolve (pid 5)"},
	} {
		h := newHost(t, map[string]string{"/etc/resolv.conf": tc.conf})
		h.forceLive = true
		c := &Checker{
			Host: h, Port53: []Listener{{Protocol: "udp", Addr: netip.MustParseAddrPort(stub), PID: 5, Program: "systemd-resolve"}},
			Query: func(_ context.Context, server netip.AddrPort, asked string) (Reply, error) {
				if r, ok := tc.answers[server.String()]; ok && asked == "web.service.consul" {
					return r, nil
				}
				return Reply{}, gone
			},
			FailsValidation: func(_ context.Context, server netip.AddrPort, _ string) bool { return server.String() == stub },
			Lookup: func(context.Context, string) ([]netip.Addr, string, error) {
				if tc.program.Rcode == "" {
					return nil, "getaddrinfo", gone
				}
				return tc.program.Addrs, "getaddrinfo", nil
			},
		}
		target := defaultTarget()
		r, err := c.Check(t.Context(), &target, tc.kind, netip.MustParseAddrPort(stub), "web.service.consul")
		if err != nil {
			t.Fatal(err)
		}
		var got, output []string
		for _, hop := range r.Hops {
			verdict := "ok "
			if !hop.OK {
				verdict = "FAIL "
			}
			got, output = append(got, verdict+hop.Hop), append(output, hop.Text)
		}
		if strings.Join(got, ", ") != tc.want || !strings.Contains(strings.Join(output, "\n"), tc.says) {
			t.Errorf("%s: %q, %q; want %q, %q", name, got, output, tc.want, tc.says)
		}
		if r.OK == strings.Contains(tc.want, "FAIL") {
			t.Errorf("%s: OK is %v", name, r.OK)
		}
	}
}

func TestCheckWarnsOfALongerTTL(t *testing.T) {
	resolver := netip.MustParseAddrPort("127.0.0.1:53")

	for _, row := range []struct {
		name   string
		ours   int
		theirs []int // of its replies in turn
		want   string
	}{
		{"the same TTL", 0, []int{0, 0}, ""},
		{"a cache that counts down", 30, []int{30, 29}, ""},
		{"unbound raises it at once", 0, []int{60, 60}, "127.0.0.1:53 answers with a TTL of 60 s, and muster with 0 s"},
		{"dnsmasq raises it in its cache", 5, []int{5, 59}, "127.0.0.1:53 answers with a TTL of 59 s, and muster with 5 s"},
	} {
		query := func(_ context.Context, server netip.AddrPort, _ string) (Reply, error) {
			reply := Reply{Rcode: "NOERROR", Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, TTL: row.ours}
			if server == resolver {
				reply.TTL = row.theirs[0]
				row.theirs = row.theirs[1:]
			}
			return reply, nil
		}
		c := &Checker{Host: newHost(t, map[string]string{"/etc/resolv.conf": "nameserver 127.0.0.1\n"}), Query: query}

		target := defaultTarget()
		r, err := c.Check(t.Context(), &target, Dnsmasq, resolver, "web.service.consul")
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, w := range r.Warnings {
			got += w.Text
		}
		if !r.OK || !strings.HasPrefix(got, row.want) || (got == "") != (row.want == "") {
			t.Errorf("%s: OK is %t, with the warnings %q; want it OK, with %q", row.name, r.OK, got, row.want)
		}
	}
}

func TestListenAddr(t *testing.T) {
	seen := []Listener{
		{Protocol: "udp", Addr: netip.MustParseAddrPort("0.0.0.0:53"), Program: "dnsmasq"},
		{Protocol: "tcp", Addr: netip.MustParseAddrPort("127.0.0.8:53"), Program: "unbound"},
		{Protocol: "udp", Addr: netip.MustParseAddrPort("127.0.0.9:53"), Program: "unbound"},
	}
	for kind, want := range map[Kind]string{Unbound: "127.0.0.9:53", Dnsmasq: "127.0.0.1:53", NetworkManager: "127.0.0.1:53", Resolved: "127.0.0.53:53"} {
		if got := ListenAddr(kind, seen); got.String() != want {
			t.Errorf("%s: %s, want %s", kind, got, want)
		}
	}
}

// With dns.address_limit, each hop gets another address.
func TestCheckOfDrawnAnswers(t *testing.T) {
	next := netip.MustParseAddr("10.0.0.0")
	c := Checker{Host: &Host{Root: t.TempDir()}, Query: func(context.Context, netip.AddrPort, string) (Reply, error) {
		next = next.Next()
		return Reply{Rcode: "NOERROR", Addrs: []netip.Addr{next}}, nil
	}}
	r, err := c.Check(t.Context(), &Target{}, Dnsmasq, netip.MustParseAddrPort("127.0.0.1:53"), "web.service.consul")
	if err != nil || !r.OK {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestCheckRecognizesADefenceAgainstRebinding(t *testing.T) {
	muster, resolver := netip.MustParseAddrPort("127.0.0.1:8600"), netip.MustParseAddrPort("127.0.0.1:53")
	answer := func(address string) Reply {
		return Reply{Rcode: "NOERROR", Addrs: []netip.Addr{netip.MustParseAddr(address)}}
	}
	empty := Reply{Rcode: "NOERROR"}

	for _, row := range []struct {
		name   string
		public Reply // the resolver's answer for a name with a public address
		says   string
	}{
		{"it drops only private addresses", answer("1.2.3.4"), `add "rebind-domain-ok=/sd.example/"`},
		{"it has no address for any name", empty, "it does not ask muster"},
	} {
		c := &Checker{
			Host: newHost(t, map[string]string{"/etc/resolv.conf": "nameserver 127.0.0.1\n"}),
			Query: func(_ context.Context, server netip.AddrPort, name string) (Reply, error) {
				switch {
				case server == muster:
					return answer("10.0.0.1"), nil
				case name == "01020304.addr.sd.example":
					return row.public, nil
				}
				return empty, nil
			},
		}

		target := &Target{Server: muster, Zones: []string{"consul", "sd.example"}}
		r, err := c.Check(t.Context(), target, Dnsmasq, resolver, "web.service.sd.example")
		if err != nil || r.OK || !strings.Contains(r.Hops[1].Text, row.says) {
			t.Errorf("%s: got %+v (%v), want a failure that says %q", row.name, r, err, row.says)
		}
	}
}
