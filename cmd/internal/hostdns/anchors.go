package hostdns

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Anchor is a key that a validating resolver trusts for a zone.
type Anchor struct {
	Zone string // without the last dot
	DS   string // the data of the key's DS record: tag, algorithm, digest type and digest
}

// Unbound is the line for unbound, in a section "server:".
func (a Anchor) Unbound() string { return fmt.Sprintf("trust-anchor: \"%s. DS %s\"", a.Zone, a.DS) }

// Resolved is the line for systemd-resolved, in a file *.positive. It is the DS record.
func (a Anchor) Resolved() string { return fmt.Sprintf("%s. IN DS %s", a.Zone, a.DS) }

// Dnsmasq is the line for dnsmasq.
func (a Anchor) Dnsmasq() string {
	return fmt.Sprintf("trust-anchor=%s,%s", a.Zone, strings.Join(strings.Fields(a.DS), ","))
}

// valid reports whether an anchor can stand in any configuration file.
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

// Trust takes over those of some anchors that are of the target's zones.
func (t *Target) Trust(anchors []Anchor) error {
	zones := t.names()
	t.Anchors = nil
	for _, a := range anchors {
		if !slices.Contains(zones, a.Zone) {
			continue
		}
		if !a.valid() {
			t.Anchors = nil
			return fmt.Errorf("%q is no trust anchor for %s", a.DS, a.Zone)
		}
		t.Anchors = append(t.Anchors, a)
	}
	return nil
}

// anchorsOf are the anchors of one zone.
func (t *Target) anchorsOf(zone string) []Anchor {
	var of []Anchor
	for _, a := range t.Anchors {
		if a.Zone == zone {
			of = append(of, a)
		}
	}
	return of
}

// anchorLines are the anchors of all zones that the resolver asks muster for, in one form.
func (t *Target) anchorLines(form func(Anchor) string) string {
	var b strings.Builder
	for _, zone := range t.names() {
		for _, a := range t.anchorsOf(zone) {
			b.WriteString(form(a) + "\n")
		}
	}
	return b.String()
}

// unboundTrust has unbound validate a zone, or take its answers unsigned: without either it believes the root, which says
// that there is no such zone.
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

// dnsmasqTrust has dnsmasq validate the zones, if it validates anything. Not every dnsmasq is built to know the option.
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
	return p.file(h, anchorsPath, lines)
}

// DropsAnchors reports whether a file in place has trust anchors, while the plan has none.
func (p *Plan) DropsAnchors(h *Host) bool {
	return len(p.Anchors) == 0 && slices.ContainsFunc(p.Files, func(f File) bool {
		return (f.Action == Replace || f.Action == Remove) && (f.Path == anchorsPath || strings.Contains(h.text(f.Path), "trust-anchor"))
	})
}
