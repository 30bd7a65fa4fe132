package hostdns

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
)

var (
	atMuster   = netip.MustParseAddrPort("127.0.0.1:8600")
	atResolver = netip.MustParseAddrPort("127.0.0.1:53")

	found  = Reply{Rcode: "NOERROR", Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}
	denied = Reply{Rcode: "NXDOMAIN"}
)

// problemsBehindDnsmasq checks a host, and returns its failures and warnings by line. Servers without a reply are silent.
func problemsBehindDnsmasq(t *testing.T, files map[string]string, target Target, replies map[netip.AddrPort]Reply) string {
	t.Helper()

	query := func(_ context.Context, server netip.AddrPort, _ string) (Reply, error) {
		reply, answers := replies[server]
		if !answers {
			return Reply{}, errors.New("timeout")
		}
		return reply, nil
	}

	target.Server = atMuster
	c := Checker{Host: newHost(t, files), Query: query}
	report, err := c.Check(t.Context(), &target, Dnsmasq, atResolver, "db.service.consul")
	if err != nil {
		t.Fatal(err)
	}

	var lines []string
	for _, hop := range report.Hops {
		if !hop.OK {
			lines = append(lines, "FAIL "+hop.Text)
		}
	}
	for _, warning := range report.Warnings {
		lines = append(lines, "warn "+warning.Text)
	}
	return strings.Join(lines, "\n")
}

// startsAs reports whether got starts with want, and is empty only if want is.
func startsAs(got, want string) bool {
	return strings.HasPrefix(got, want) && (got == "") == (want == "")
}

func TestCheckOfFallbacks(t *testing.T) {
	const (
		two    = "nameserver 127.0.0.1\nnameserver 192.0.2.1\n"
		rotate = "options timeout:1 rotate\n"
		fourth = "nameserver 127.0.0.1\nnameserver 192.0.2.8\nnameserver 192.0.2.9\nnameserver 192.0.2.1\n"

		musl  = "/lib/ld-musl-x86_64.so.1"
		glibc = "/lib64/ld-linux-x86-64.so.2"

		warns = "warn /etc/resolv.conf also names 192.0.2.1"
		fails = "FAIL /etc/resolv.conf also names 192.0.2.1"
	)
	other := Reply{Rcode: "NOERROR", Addrs: []netip.Addr{netip.MustParseAddr("198.51.100.1")}}

	for _, c := range []struct {
		name, conf string
		libraries  []string
		fallback   Reply
		want       string
	}{
		{"a denial harms only some programs", two, nil, denied, warns},
		{"so does an empty answer", two, nil, Reply{Rcode: "NOERROR"}, warns},
		{"so does another address", two, nil, other, warns},
		{"with rotate it harms all", two + rotate, nil, denied, fails},
		{"rotate in a comment is off", two + "# " + rotate, nil, denied, warns},
		{"on a musl host it harms all", two, []string{musl}, denied, fails},
		{"musl beside glibc is no musl host", two, []string{musl, glibc}, denied, warns},
		{"a server that knows the zone is safe", two + rotate, nil, found, ""},
		{"a server that refuses is safe", two + rotate, nil, Reply{Rcode: "REFUSED"}, ""},
		{"silent servers are safe, and nobody asks a fourth", fourth + rotate, nil, denied, ""},
	} {
		files := map[string]string{"/etc/resolv.conf": c.conf}
		for _, library := range c.libraries {
			files[library] = ""
		}

		got := problemsBehindDnsmasq(t, files, Target{}, map[netip.AddrPort]Reply{
			atMuster: found, atResolver: found, netip.MustParseAddrPort("192.0.2.1:53"): c.fallback,
		})
		if !startsAs(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestCheckOfBareAlias(t *testing.T) {
	alias := Reply{Rcode: "NOERROR", Alias: "db.example.com"}
	const dnsmasq = "FAIL dnsmasq at 127.0.0.1:53 "

	for _, c := range []struct {
		name      string
		recursors []string
		resolver  Reply
		want      string
	}{
		{"the resolver passes it on", nil, alias, dnsmasq + "does not follow the alias, and muster has no recursor"},
		{"the resolver follows it", nil, found, ""},
		{"its target does not exist", nil, Reply{Rcode: "NXDOMAIN", Alias: alias.Alias}, dnsmasq + "follows the alias"},
		{"the resolver does not ask muster", nil, denied, dnsmasq + "answers NXDOMAIN"},
		{"muster's recursors find no address", []string{"192.0.2.53"}, alias, "FAIL muster itself answers NOERROR"},
	} {
		files := map[string]string{"/etc/resolv.conf": "nameserver 127.0.0.1\n"}
		replies := map[netip.AddrPort]Reply{atMuster: alias, atResolver: c.resolver}

		got := problemsBehindDnsmasq(t, files, Target{Recursors: c.recursors}, replies)
		if !startsAs(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
