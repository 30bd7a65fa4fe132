package hostdns

import (
	"fmt"
	"strings"
)

// The functions below generate the resolvers' configuration. With muster's defaults it equals the files in contrib,
// which a test compares and CI runs with real resolvers.

// resolvedText returns the configuration for systemd-resolved. section is "Resolve" for a drop-in, or "Delegate" for a
// dns-delegate file.
func resolvedText(t *Target, section string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "[%s]\nDNS=%s", section, t.Server)
	if t.TLSName != "" {
		fmt.Fprintf(&b, "#%s", t.TLSName)
	}
	b.WriteString("\n")
	if t.TLSName != "" && section == "Resolve" {
		b.WriteString(resolvedTLS)
	}
	for _, name := range t.names() {
		fmt.Fprintf(&b, "Domains=~%s\n", name)
	}
	return b.String()
}

// resolvedTLS makes systemd-resolved require TLS. It has no such setting for a single server.
const resolvedTLS = "DNSOverTLS=yes\n"

func dnsmasqText(t *Target) string {
	var b strings.Builder
	server := fmt.Sprintf("%s#%d", t.Server.Addr(), t.Server.Port())
	for _, z := range t.Zones {
		fmt.Fprintf(&b, "server=/%s/%s\nrebind-domain-ok=/%s/\n", z, server, z)
	}
	for _, n := range t.Reverse {
		fmt.Fprintf(&b, "rev-server=%s,%s\n", n, server)
	}
	return b.String()
}

func unboundText(t *Target) string {
	var b strings.Builder
	stub := func(zone string) {
		fmt.Fprintf(&b, "stub-zone:\n  name: %q\n  stub-addr: %s@%d", zone, t.Server.Addr(), t.Server.Port())
		if t.TLSName != "" {
			fmt.Fprintf(&b, "#%s\n  stub-tls-upstream: yes", t.TLSName)
		}
		b.WriteString("\n")
	}
	b.WriteString("server:\n")
	if t.TLSName != "" {
		b.WriteString("  tls-system-cert: yes\n")
	}
	if t.Server.Addr().IsLoopback() {
		b.WriteString("  do-not-query-localhost: no\n")
	}
	for _, z := range t.Zones {
		fmt.Fprintf(&b, "%s  private-domain: %q\n", t.unboundTrust(z), z)
	}
	for _, z := range t.Zones {
		stub(z)
	}
	for _, n := range t.Reverse {
		zone := ReverseZone(n)
		// "transparent" exempts the zone if it lies within one that unbound blocks by default.
		fmt.Fprintf(&b, "server:\n  local-zone: \"%s.\" transparent\n%s", zone, t.unboundTrust(zone))
		stub(zone)
	}
	return b.String()
}

// networkManagerText returns the configuration that makes NetworkManager run dnsmasq and point resolv.conf to it.
func networkManagerText() string { return "[main]\ndns=dnsmasq\n" }
