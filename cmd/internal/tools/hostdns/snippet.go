package hostdns

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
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
		if len(t.anchorsOf(zone)) > 0 {
			b.WriteString("  stub-no-cache: yes\n") // see unboundDeniable; "aggressive-nsec: no" would apply to all names
		}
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

// Anchor is a DNSSEC trust anchor for a zone.
type Anchor struct {
	Zone string // without the trailing dot
	DS   string // data of the DS record: key tag, algorithm, digest type and digest
}

// Unbound returns the line for the "server:" section of unbound.
func (a Anchor) Unbound() string { return fmt.Sprintf("trust-anchor: \"%s. DS %s\"", a.Zone, a.DS) }

// Resolved returns the line for a *.positive file of systemd-resolved, which is a plain DS record.
func (a Anchor) Resolved() string { return fmt.Sprintf("%s. IN DS %s", a.Zone, a.DS) }

// Dnsmasq returns the line for dnsmasq.
func (a Anchor) Dnsmasq() string {
	return fmt.Sprintf("trust-anchor=%s,%s", a.Zone, strings.Join(strings.Fields(a.DS), ","))
}

// valid reports whether the anchor is well-formed, and so safe to write into a configuration file.
func (a Anchor) valid() bool {
	f := strings.Fields(a.DS)
	if !isZone(a.Zone) || len(f) != 4 {
		return false
	}
	_, err := hex.DecodeString(f[3])
	return err == nil && !slices.ContainsFunc(f[:3], func(number string) bool {
		_, err := strconv.ParseUint(number, 10, 16)
		return err != nil
	})
}

// Trust sets t.Anchors to those of anchors that belong to the target's zones. If one is malformed, it sets none.
func (t *Target) Trust(anchors []Anchor) error {
	zones := t.names()
	t.Anchors = nil
	for _, a := range anchors {
		if !slices.Contains(zones, a.Zone) {
			continue
		}
		if !a.valid() {
			t.Anchors = nil
			return fmt.Errorf("%q is not a valid trust anchor for %s", a.DS, a.Zone)
		}
		t.Anchors = append(t.Anchors, a)
	}
	return nil
}

func (t *Target) anchorsOf(zone string) []Anchor {
	var of []Anchor
	for _, a := range t.Anchors {
		if a.Zone == zone {
			of = append(of, a)
		}
	}
	return of
}

// anchorLines formats the anchors of all forwarded zones, one per line.
func (t *Target) anchorLines(form func(Anchor) string) string {
	var b strings.Builder
	for _, zone := range t.names() {
		for _, a := range t.anchorsOf(zone) {
			b.WriteString(form(a) + "\n")
		}
	}
	return b.String()
}

// unboundTrust returns the lines that make unbound validate a zone or accept it unsigned. Without either, unbound
// believes the root's proof that the zone does not exist.
func (t *Target) unboundTrust(zone string) string {
	anchors := t.anchorsOf(zone)
	if len(anchors) == 0 {
		return fmt.Sprintf("  domain-insecure: %q\n", zone)
	}
	var b strings.Builder
	for _, a := range anchors {
		fmt.Fprintf(&b, "  %s\n", a.Unbound())
	}
	return b.String()
}

// dnsmasqTrust returns the trust anchors for dnsmasq, but only if one of files enables DNSSEC. Some builds of dnsmasq
// do not know the option.
func (p *Plan) dnsmasqTrust(h *Host, files ...string) string {
	for _, file := range files {
		for line := range strings.Lines(h.text(file)) {
			if option, _, _ := strings.Cut(line, "#"); strings.TrimSpace(option) == "dnssec" {
				return p.anchorLines(Anchor.Dnsmasq)
			}
		}
	}
	return ""
}

const anchorsPath = "/etc/dnssec-trust-anchors.d/muster.positive"

// resolvedTrust plans the file with the anchors for systemd-resolved.
func (p *Plan) resolvedTrust(h *Host) error {
	lines := p.anchorLines(Anchor.Resolved)
	if lines == "" {
		return nil
	}
	p.note("systemd-resolved checks signatures only with DNSSEC=yes or allow-downgrade, which holds for all names")
	return p.addFile(h, anchorsPath, lines)
}

// DropsAnchors reports whether the plan would remove trust anchors from an existing file and write none.
func (p *Plan) DropsAnchors(h *Host) bool {
	return len(p.Anchors) == 0 && slices.ContainsFunc(p.Files, func(f File) bool {
		return (f.Action == Replace || f.Action == Remove) && (f.Path == anchorsPath || strings.Contains(h.text(f.Path), "trust-anchor"))
	})
}
