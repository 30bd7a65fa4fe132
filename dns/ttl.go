package dns

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog"
)

// ttls holds the rules of Config.ServiceTTL.
type ttls struct {
	exact    map[string]uint32
	prefixes []prefixTTL // longest first
}

type prefixTTL struct {
	key, prefix string // with and without the '*'
	ttl         uint32
}

func newTTLs(rules map[string]time.Duration) ttls {
	t := ttls{exact: map[string]uint32{}}
	for _, key := range slices.Sorted(maps.Keys(rules)) { // sorted, so that keys that differ only in case have a fixed winner
		name, ttl := catalog.Fold(key), rules[key]
		if prefix, ok := strings.CutSuffix(name, "*"); ok {
			t.prefixes = append(t.prefixes, prefixTTL{name, prefix, seconds(ttl)})
			continue
		}
		t.exact[name] = seconds(ttl)
	}
	slices.SortFunc(t.prefixes, func(a, b prefixTTL) int { return len(b.prefix) - len(a.prefix) })
	return t
}

// rule returns a service's TTL in seconds and the key of the matching rule. An exact name wins over the longest prefix.
// Without a match the TTL is 0 and ok is false.
func (t ttls) rule(service string) (ttl uint32, key string, ok bool) {
	service = catalog.Fold(service)
	if ttl, ok := t.exact[service]; ok {
		return ttl, service, true
	}
	for _, p := range t.prefixes {
		if strings.HasPrefix(service, p.prefix) {
			return p.ttl, p.key, true
		}
	}
	return 0, "", false
}

// nodeTTLKey is the configuration key for the TTL of node names, addr names and name servers.
const nodeTTLKey = "dns_config.node_ttl"

// serviceTTL returns the TTL of a service's RRset: the lowest that any instance requests. The configured TTL counts for
// instances that request none.
func (l *lookup) serviceTTL(service string, of []candidate) uint32 {
	ttl, key, ok := l.ttls.rule(service)
	var first *catalog.Instance // the instance with the lowest request
	if lowest, who, all := l.requestedTTL(of); who != nil && (all || lowest < ttl) {
		ttl, first = lowest, who
	}
	switch {
	case l.step == nil:
	case first != nil:
		l.step.ttl(ttl, "dns.ttl of "+first.ID+" on "+first.Node+", within dns_config.min_service_ttl and max_service_ttl")
	case ok:
		l.step.ttl(ttl, "dns_config.service_ttl."+key)
	default:
		l.step.ttl(ttl, "no key of dns_config.service_ttl matches")
	}
	return ttl
}

// LongestTTL returns the longest time for which an answer with this instance can be cached.
func (c *Config) LongestTTL(i *catalog.Instance) time.Duration {
	ttl, _, _ := newTTLs(c.ServiceTTL).rule(i.Name)
	longest := time.Duration(ttl) * time.Second
	if options := i.DNS; options != nil && options.TTL != nil {
		longest = max(longest, min(max(*options.TTL, c.MinServiceTTL), c.MaxServiceTTL))
	}
	return longest
}

// requestedTTL returns the lowest TTL that instances request, within the configured bounds. It also returns that
// instance, and whether all instances request a TTL.
func (l *lookup) requestedTTL(of []candidate) (lowest uint32, who *catalog.Instance, all bool) {
	all = true
	for _, c := range of {
		options := c.Instance.DNS
		if options == nil || options.TTL == nil {
			all = false
			continue
		}
		ttl := seconds(max(min(*options.TTL, l.cfg.MaxServiceTTL), l.cfg.MinServiceTTL))
		if who == nil || ttl < lowest {
			lowest, who = ttl, c.Instance
		}
	}
	return lowest, who, all
}

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) }
