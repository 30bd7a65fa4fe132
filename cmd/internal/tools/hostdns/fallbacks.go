package hostdns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// maxNameservers is how many servers of resolv.conf glibc, musl and Go use.
const maxNameservers = 3

// FallbackRemedy says what to do about a further server of resolv.conf that denies muster's names.
const FallbackRemedy = "remove that nameserver line, or let that server forward the zone to muster"

// Fallbacks are the servers of resolv.conf after the first.
//
// People add the network's resolver there, for the time when muster is down. But programs also ask it while muster is
// up, and they take its NXDOMAIN as final. musl asks all servers at once, and the fastest reply wins. With
// "options rotate", glibc and Go ask the servers in turn. A server that is silent, refuses or fails does no such harm,
// because programs then use another.
type Fallbacks struct {
	First   netip.Addr
	Servers []netip.Addr

	rotate bool
	musl   bool // the host's own programs use musl
}

// Fallbacks reads the host's resolv.conf.
func (h *Host) Fallbacks() (Fallbacks, error) {
	rc, err := h.resolvConf()
	if err != nil {
		return Fallbacks{}, err
	}

	return h.fallbacksOf(rc), nil
}

func (h *Host) fallbacksOf(rc *resolvConf) Fallbacks {
	f := Fallbacks{First: rc.first(), rotate: rc.hasOption("rotate"), musl: h.usesMusl()}

	for _, server := range rc.servers[:min(len(rc.servers), maxNameservers)] {
		if server != f.First && !slices.Contains(f.Servers, server) {
			f.Servers = append(f.Servers, server)
		}
	}
	return f
}

// usesMusl reports whether musl is the host's only C library. Debian can have it beside glibc.
func (h *Host) usesMusl() bool {
	return len(h.glob("/lib/ld-musl-*")) > 0 && len(h.glob("/lib*/ld-linux*")) == 0
}

func (rc *resolvConf) hasOption(option string) bool {
	for line := range strings.Lines(rc.text) {
		words := strings.Fields(line)
		if len(words) > 1 && words[0] == "options" && slices.Contains(words[1:], option) {
			return true
		}
	}
	return false
}

// Harm says which programs suffer if one of the servers does not give muster's answer. always is true if that hits the
// host's ordinary programs while muster is up.
func (f Fallbacks) Harm(server netip.Addr) (text string, always bool) {
	text = fmt.Sprintf("%s also names %s, which does not give muster's answer. ", resolvConfPath, server)

	switch {
	case f.musl:
		return text + "musl asks all servers at once, so lookups of services fail at random", true
	case f.rotate:
		return text + `With "options rotate", programs ask the servers in turn, so lookups of services fail at random`, true
	}
	return text + "Programs built with musl, as in Alpine, ask all servers at once, " +
		"so their lookups of services fail at random", false
}
