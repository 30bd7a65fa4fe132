// Package hostdns configures a host's resolver to forward muster's zones to muster. It detects the resolver, writes
// files into its drop-in directories, and checks each hop of a lookup.
//
// It never changes a file that muster did not write, or that was edited since.
package hostdns

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Kind identifies a resolver program.
type Kind string

// The kinds. Resolvconf means that /etc/resolv.conf names no local resolver.
const (
	Resolved       Kind = "resolved"
	NetworkManager Kind = "networkmanager"
	Dnsmasq        Kind = "dnsmasq"
	Unbound        Kind = "unbound"
	Resolvconf     Kind = "resolvconf"
)

// Kinds returns all kinds, in the order of the documentation.
func Kinds() []Kind { return []Kind{Resolved, NetworkManager, Dnsmasq, Unbound, Resolvconf} }

// Title returns the name to use in messages.
func (k Kind) Title() string {
	switch k {
	case Resolved:
		return "systemd-resolved"
	case NetworkManager:
		return "NetworkManager"
	case Resolvconf:
		return "resolv.conf"
	}
	return string(k)
}

// Target says which zones to forward, and to which server.
type Target struct {
	Server    netip.AddrPort // muster's DNS address
	Zones     []string       // at least one; without the trailing dot
	Reverse   []netip.Prefix // networks whose reverse zones muster serves; each ends on a label boundary
	Recursors []string       `json:",omitempty"` // muster's recursors; nil if it has none, or if they are unknown
	// RecursorFile is the file from which muster takes further recursors, if any.
	RecursorFile string `json:",omitempty"`
	// TLSName is the name in the server's certificate. If it is set, queries use TLS.
	TLSName string `json:",omitempty"`
	// Anchors is set by [Target.Trust]. It is empty if the zones are not signed, or if that is unknown.
	Anchors []Anchor `json:",omitempty"`
}

// Validate checks the target. A valid target is safe to write into any configuration file.
func (t *Target) Validate() error {
	server := t.Server.Addr()
	if !t.Server.IsValid() || t.Server.Port() == 0 || server.IsUnspecified() || server.Zone() != "" {
		return fmt.Errorf("%s is not an address and port that a resolver can ask", t.Server)
	}
	if len(t.Zones) == 0 {
		return fmt.Errorf("there is no zone")
	}
	for _, z := range t.Zones {
		if !isZone(z) {
			return fmt.Errorf("%q is not a zone", z)
		}
	}
	if t.TLSName != "" && !isZone(t.TLSName) {
		return fmt.Errorf("%q is not a name in a certificate", t.TLSName)
	}
	for _, n := range t.Reverse {
		if step := labelBits(n.Addr()); n != n.Masked() || n.Bits() == 0 || n.Bits()%step != 0 {
			return fmt.Errorf("%s has no reverse zone of its own: the length must be a multiple of %d bits, and all other bits 0", n, step)
		}
	}
	return nil
}

// forwards reports whether muster is known to forward all other names.
func (t *Target) forwards() bool { return len(t.Recursors) > 0 || t.RecursorFile != "" }

// isZone reports whether name is a domain name of letters, digits, hyphens and underscores.
func isZone(name string) bool {
	if len(name) > 253 {
		return false
	}
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > 63 {
			return false
		}
		for _, c := range label {
			letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
			if !letter && c != '-' && c != '_' {
				return false
			}
		}
	}
	return true
}

// names returns all zones, including the reverse zones.
func (t *Target) names() []string {
	names := slices.Clone(t.Zones)
	for _, n := range t.Reverse {
		names = append(names, ReverseZone(n))
	}
	return names
}

// labelBits returns how many address bits one label of a reverse name covers.
func labelBits(a netip.Addr) int {
	if a.Is4() {
		return 8
	}
	return 4
}

// ReverseZone returns the name of a network's reverse zone (RFC 1035 section 3.5, RFC 3596 section 2.5).
func ReverseZone(n netip.Prefix) string {
	raw := n.Addr().AsSlice()
	labels := []string{"arpa", "in-addr"}
	if n.Addr().Is6() {
		labels[1] = "ip6"
	}
	for i := range n.Bits() / labelBits(n.Addr()) {
		if n.Addr().Is4() {
			labels = append(labels, strconv.Itoa(int(raw[i])))
		} else {
			labels = append(labels, strconv.FormatInt(int64(raw[i/2]>>(4*(1-i%2))&15), 16))
		}
	}
	slices.Reverse(labels)
	return strings.Join(labels, ".")
}
