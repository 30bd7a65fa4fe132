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

// join builds the join lists. start_join is treated like retry_join, because a single attempt would fail on agents that
// start before the others.
func (b *builder) join() {
	g, o := &b.cfg.Gossip, b.extra
	b.needsWAN("retry_join_wan", g.WAN.Join)
	b.needsWAN("start_join_wan", o.StartJoinWAN)
	lan, wan := b.cfg.Ports.SerfLAN, b.cfg.Ports.SerfWAN
	g.LAN.Join = append(b.joinAddrs("retry_join", g.LAN.Join, lan), b.joinAddrs("start_join", o.StartJoin, lan)...)
	g.WAN.Join = append(b.joinAddrs("retry_join_wan", g.WAN.Join, wan), b.joinAddrs("start_join_wan", o.StartJoinWAN, wan)...)
}

// needsWAN refuses WAN join addresses while the WAN port is off.
func (b *builder) needsWAN(key string, list []string) {
	if len(list) > 0 && b.cfg.Ports.SerfWAN < 0 {
		b.problem(key, "other datacenters cannot be joined: ports.serf_wan is off")
	}
}

// joinAddrs validates and expands a join list. port is the pool's port. A template may expand to any number of hosts.
func (b *builder) joinAddrs(key string, list []string, port int) []string {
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
				b.problem(at, "%q is neither a host nor host:port%s", host, bracketHint("; write ", host))
				continue
			}
			b.hintPort(at, host, strconv.Itoa(port), "8300", "8301", "8302")
			out = append(out, host)
		}
	}
	return out
}

// hintPort warns about an IPv6 address whose last group looks like one of ports.
func (b *builder) hintPort(key, text string, ports ...string) {
	if last := text[strings.LastIndexByte(text, ':')+1:]; slices.Contains(ports, last) && bracketHint("", text) != "" {
		b.warn(b.problemAt(key, "%s is an address without a port; if %s is its port,%s", text, last, bracketHint(" write ", text)).Error())
	}
}

// bracketHint returns prefix and the bracketed form of text if text could be an IPv6 address followed by a port.
// Otherwise it returns "".
func bracketHint(prefix, text string) string {
	i := strings.LastIndexByte(text, ':')
	if i < 0 {
		return ""
	}
	a, err := netip.ParseAddr(text[:i])
	if _, portErr := strconv.ParseUint(text[i+1:], 10, 16); err != nil || portErr != nil || !a.Is6() {
		return ""
	}
	return prefix + strconv.Quote("["+text[:i]+"]"+text[i:])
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
