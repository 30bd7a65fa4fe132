package packed

import "strings"

// words are strings that many rows repeat. Only rows in memory refer to them, so the list may change. References to the
// first ones are one byte shorter.
var words = [...]string{
	"passing", "10s", "http", "tcp", "ttl", "5s", "30s", "1m0s", "critical", "warning", "dc1", "Service '", "' check",
	"HTTP GET http://", "HTTP GET https://", ": 200 OK Output: ", ": 200 OK", "TCP connect ", ": Success",
	"serfHealth", "Serf Health Status", "Agent alive and reachable", "maintenance",
	"lan", "wan", "lan_ipv4", "wan_ipv4", "lan_ipv6", "wan_ipv6", "muster-observes", "muster-copy", "external-source",
	"grpc", "script", "udp", "icmp", "docker", "alias", "primary", "production", "version",
	// Readers keep these for long, and must not keep a row alive with them.
	"none", "last_passing", "all", "announcing", "lost-lock", "unheard",
}

// phrases are the words that occur inside longer strings. A phrase comes before any phrase that is its prefix.
var phrases = words[11:19]

// dictionary is all words joined, and wordOffsets maps each word to its offset.
var dictionary, wordOffsets = func() (string, map[string]int) {
	all, at := strings.Join(words[:], ""), 0
	offsets := make(map[string]int, len(words))
	for _, w := range words {
		offsets[w] = at
		at += len(w)
	}
	return all, offsets
}()

// These tables reject most strings faster than a lookup. lengths has, per first byte, one bit for each word length.
// beginsPhrase marks the first bytes of phrases.
var lengths, beginsPhrase = func() (lengths [256]uint64, begins [256]bool) {
	for _, w := range words {
		lengths[w[0]] |= 1 << len(w)
	}
	for _, p := range phrases {
		begins[p[0]] = true
	}
	return lengths, begins
}()

// mayBeWord reports whether a non-empty string could be in the dictionary.
func mayBeWord(s string) bool { return lengths[s[0]]&(1<<len(s)) != 0 }
