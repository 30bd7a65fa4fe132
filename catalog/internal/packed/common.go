package packed

import "strings"

// words are what many rows repeat: what muster writes itself, and what its users often do. Rows in memory refer to them, no data on disk does, so
// they may change. The first ones take an octet less.
var words = [...]string{
	"passing", "10s", "http", "tcp", "ttl", "5s", "30s", "1m0s", "critical", "warning", "dc1", "Service '", "' check",
	"HTTP GET http://", "HTTP GET https://", ": 200 OK Output: ", ": 200 OK", "TCP connect ", ": Success",
	"serfHealth", "Serf Health Status", "Agent alive and reachable", "maintenance",
	"lan", "wan", "lan_ipv4", "wan_ipv4", "lan_ipv6", "wan_ipv6", "muster-observes", "muster-copy", "external-source",
	"grpc", "script", "udp", "icmp", "docker", "alias", "primary", "production", "version",
}

// phrases are the words that stand in the midst of texts. Of two that begin alike, the longer one comes first.
var phrases = words[11:19]

// common holds all words, places says where.
var common, places = func() (string, map[string]int) {
	all, at := strings.Join(words[:], ""), 0
	places := make(map[string]int, len(words))
	for _, w := range words {
		places[w] = at
		at += len(w)
	}
	return all, places
}()

// Most texts are no words, and most octets begin no phrase. These tables tell so faster than a search: the lengths of the words that begin
// with an octet, a bit each, and which octets begin a phrase.
var lengths, beginsPhrase = func() (lengths [256]uint64, begins [256]bool) {
	for _, w := range words {
		lengths[w[0]] |= 1 << len(w)
	}
	for _, p := range phrases {
		begins[p[0]] = true
	}
	return lengths, begins
}()

// mayBeCommon reports whether a text that is not empty may be a word.
func mayBeCommon(s string) bool { return lengths[s[0]]&(1<<len(s)) != 0 }
