package config

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
)

// join settles whom to meet. To meet them once at the start, as start_join has it,
// would fail agents that start before the others: it means the same as retry_join.
func (b *builder) join() {
	g, o := &b.cfg.Gossip, b.others
	b.needsWAN("retry_join_wan", g.WAN.Join)
	b.needsWAN("start_join_wan", o.StartJoinWAN)
	lan, wan := b.cfg.Ports.SerfLAN, b.cfg.Ports.SerfWAN
	g.LAN.Join = append(b.meet("retry_join", g.LAN.Join, lan), b.meet("start_join", o.StartJoin, lan)...)
	g.WAN.Join = append(b.meet("retry_join_wan", g.WAN.Join, wan), b.meet("start_join_wan", o.StartJoinWAN, wan)...)
}

// needsWAN refuses to join other datacenters without the port to do it from.
func (b *builder) needsWAN(key string, list []string) {
	if len(list) > 0 && b.cfg.Ports.SerfWAN < 0 {
		b.problem(key, "other datacenters cannot be joined: ports.serf_wan is off")
	}
}

// meet reads a list of agents, whose port is mostly the one given; a template may stand for several, or none.
func (b *builder) meet(key string, list []string, port int) []string {
	var out []string
	for i, text := range list {
		at := fmt.Sprintf("%s[%d]", key, i)
		if IsDiscovery(text) {
			b.discovery(at, text)
			out = append(out, text)
			continue
		}
		expanded, known := b.expand(at, text)
		if !known {
			continue
		}
		hosts := strings.Fields(expanded)
		if expanded == text {
			hosts = []string{text}
		}
		for _, host := range hosts {
			host = b.unbracket(at, host)
			if !validPeer(host) {
				b.problem(at, "%q is neither a host nor host:port%s", host, bracketed("; write ", host))
				continue
			}
			b.hintPort(at, host, strconv.Itoa(port), "8300", "8301", "8302")
			out = append(out, host)
		}
	}
	return out
}

// hintPort warns of an IPv6 address whose end looks like one of the ports that are common where it stands.
func (b *builder) hintPort(key, text string, ports ...string) {
	if last := text[strings.LastIndexByte(text, ':')+1:]; slices.Contains(ports, last) && bracketed("", text) != "" {
		b.warn(b.place(key, "%s is an address without a port; if %s is its port,%s", text, last, bracketed(" write ", text)).Error())
	}
}

// bracketed says how to write an IPv6 address and a port that stand together without brackets, or nothing if text is not that.
func bracketed(say, text string) string {
	i := strings.LastIndexByte(text, ':')
	if i < 0 {
		return ""
	}
	a, err := netip.ParseAddr(text[:i])
	if _, portErr := strconv.ParseUint(text[i+1:], 10, 16); err != nil || portErr != nil || !a.Is6() {
		return ""
	}
	return say + strconv.Quote("["+text[:i]+"]"+text[i:])
}

// validPeer reports whether text is an IP address or host name, with or without a port.
func validPeer(text string) bool {
	host, port, err := net.SplitHostPort(text)
	if err == nil {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return false
		}
	} else {
		host = text
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return catalog.ValidHostName(strings.TrimSuffix(host, ".")) == nil
}
