// Package hosttest describes hosts in one line, for tests.
package hosttest

import (
	"net/netip"
	"strings"

	"muster/cmd/internal/hostaddr"
)

var kinds = map[string]hostaddr.Kind{
	"down": hostaddr.LinkDown, "floating": hostaddr.Floating, "temporary": hostaddr.Temporary,
	"lo": hostaddr.OnLoopback, "bridge": hostaddr.Bridge, "tentative": hostaddr.Tentative,
}

// Parse returns a host with loopback and the addresses of a text, and panics on a mistake:
//
//	eth0=10.0.0.5/24,leased,gateway docker0=172.17.0.1/16,bridge
//
// The word "gateway" gives a link the default route. Other words are "leased", "tunnel", or the kind of the address.
func Parse(text string) hostaddr.Fixed {
	var host hostaddr.Fixed
	for entry := range strings.FieldsSeq("lo=127.0.0.1/8,lo " + text) {
		link, rest, _ := strings.Cut(entry, "=")
		words := strings.Split(rest, ",")
		a := hostaddr.Addr{Link: link, Prefix: netip.MustParsePrefix(words[0])}

		for _, word := range words[1:] {
			kind, isKind := kinds[word]
			switch {
			case isKind:
				a.Kind = kind
			case word == "leased":
				a.Leased = true
			case word == "tunnel":
				a.Tunnel = true
			case word == "gateway":
				host.Gateway = link
			default:
				panic("hosttest: unknown word " + word)
			}
		}
		host.List = append(host.List, a)
	}
	return host
}
