package resolve

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/dns/internal/wire"
	"muster/dns/ratelimit"
)

// Validate returns all problems of a configuration, each with its configuration key.
func (c *Config) Validate() catalog.Problems {
	p := problems{}
	for i, a := range slices.Concat(c.Addrs, c.TLSAddrs, c.HTTPSAddrs, c.QUICAddrs, c.ContainerAddrs) {
		if _, err := netip.ParseAddrPort(a); err != nil {
			p.add(fmt.Sprintf("addrs[%d]", i), "%q is not ip:port", a)
		}
	}
	before := len(p.list)
	c.validateZones(&p)
	if len(p.list) == before { // records can only be parsed with valid zones
		_, records := c.statics(c.domains())
		p.list = append(p.list, records.list...)
	}
	c.validateTimes(&p)
	c.validateRecursors(&p)
	c.validateLists(&p)
	if c.ARecordLimit < 0 {
		p.add("dns_config.a_record_limit", "%d is negative", c.ARecordLimit)
	}
	if c.UDPAnswerLimit < 0 {
		p.add("dns_config.udp_answer_limit", "%d is negative", c.UDPAnswerLimit)
	}
	if c.PreferLocal && c.PreferLocalMin < 1 {
		p.add("dns_config.prefer_local_min", "%d is less than the minimum, 1", c.PreferLocalMin)
	}
	if c.RecursorCache < 0 {
		p.add("dns_config.recursor_cache_bytes", "%d is negative", c.RecursorCache)
	}
	c.validateTransfer(&p)
	c.validateRates(&p)
	if c.RecursorStrategy != Sequential && c.RecursorStrategy != Random {
		p.add("dns_config.recursor_strategy", "%q is neither sequential nor random", c.RecursorStrategy)
	}
	if c.QueryLog < 0 {
		p.add("dns_config.query_log", "%d is negative: 0 is off, 1 every query, N one in N", c.QueryLog)
	}
	c.Limits.validate(&p)
	return p.list
}

type problems struct{ list catalog.Problems }

func (p *problems) add(field, format string, args ...any) {
	p.list = append(p.list, catalog.Problem{Field: field, Message: fmt.Sprintf(format, args...)})
}

func (c *Config) validateZones(p *problems) {
	if err := catalog.ValidHostName(c.Domain); err != nil {
		p.add("domain", "%v", err)
	}
	if err := catalog.ValidServiceName(c.Datacenter); err != nil {
		p.add("datacenter", "%q is not a DNS label", c.Datacenter)
	}
	if c.AltDomain == "" {
		return
	}
	if err := catalog.ValidHostName(c.AltDomain); err != nil {
		p.add("alt_domain", "%v", err)
		return
	}
	domain, alt := originOf(c.Domain), originOf(c.AltDomain)
	if domain == alt {
		p.add("alt_domain", "%q is the domain itself", c.AltDomain)
		return
	}
	// A zone cut at a label of the other zone's grammar would hide the names below it.
	for _, z := range [][2]string{{alt, domain}, {domain, alt}} {
		rest, below := strings.CutSuffix(z[0], "."+z[1])
		last := rest[strings.LastIndexByte(rest, '.')+1:]
		if below && (last == catalog.Fold(c.Datacenter) || last == "dc" || last == "ns" || keywords[last] != 0) {
			p.add("alt_domain", "%q and domain %q: one would hide the names below %q in the other", c.AltDomain, c.Domain, last)
		}
	}
}

func (c *Config) validateTimes(p *problems) {
	for _, d := range []struct {
		field string
		value time.Duration
		ttl   bool
	}{
		{"dns_config.max_stale", c.MaxStale, false},
		{"dns_config.stale_after", c.StaleAfter, false},
		{"dns_config.recursor_max_stale", c.RecursorMaxStale, false},
		{"failover_max_age", c.FailoverMaxAge, false},
		{"dns_config.node_ttl", c.NodeTTL, true},
		{"dns_config.min_service_ttl", c.MinServiceTTL, true},
		{"dns_config.max_service_ttl", c.MaxServiceTTL, true},
	} {
		if d.value < 0 {
			p.add(d.field, "%s is negative", d.value)
		}
		if d.ttl && d.value > wire.MaxTTL*time.Second {
			p.add(d.field, "%s is over what a TTL holds (RFC 2181 section 8)", d.value)
		}
	}
	for dc, age := range c.MaxStaleOf {
		if age < 0 {
			p.add("dns_config.max_stale_by_datacenter."+dc, "%s is negative", age)
		}
	}
	if c.MinServiceTTL > c.MaxServiceTTL {
		p.add("dns_config.min_service_ttl", "%s is over max_service_ttl (%s)", c.MinServiceTTL, c.MaxServiceTTL)
	}
	for name, ttl := range c.ServiceTTL {
		if ttl < 0 || ttl > wire.MaxTTL*time.Second {
			p.add("dns_config.service_ttl."+name, "%s is not a TTL (RFC 2181 section 8)", ttl)
		}
		if i := strings.IndexByte(name, '*'); i >= 0 && i != len(name)-1 {
			p.add("dns_config.service_ttl."+name, "'*' is allowed only at the end")
		}
	}
	if c.SOA.MinTTL > wire.MaxTTL {
		p.add("dns_config.soa.min_ttl", "%d is over what a TTL holds (RFC 2181 section 8)", c.SOA.MinTTL)
	}
	if c.RecursorTimeout <= 0 {
		p.add("dns_config.recursor_timeout", "%s is not positive", c.RecursorTimeout)
	}
}

func (c *Config) validateLists(p *problems) {
	for _, l := range []struct {
		field string
		list  []netip.Prefix
	}{
		{"dns_config.reverse_networks", c.ReverseNetworks},
		{"dns_config.explain_networks", c.ExplainNetworks},
		{"dns_config.unfragmented_networks", c.UnfragmentedNetworks},
		{"dns_config.recursor_networks", c.RecursorNetworks},
		{"dns_config.rate_limit_exempt", c.RateLimitExempt},
	} {
		if slices.ContainsFunc(l.list, func(n netip.Prefix) bool { return !n.IsValid() }) {
			p.add(l.field, "holds something that is not a network")
		}
	}
	for i, n := range c.ReverseNetworks {
		if !n.IsValid() {
			continue
		}
		if step := bitsPerLabel(n.Addr()); n.Bits()%step != 0 {
			p.add(fmt.Sprintf("dns_config.reverse_networks[%d]", i), "%s does not end on a label: use a multiple of %d bits", n, step)
		}
	}
}

func (c *Config) validateRates(p *problems) {
	for _, n := range []struct {
		field string
		value int
	}{
		{"dns_config.rate_limit", c.RateLimit},
		{"dns_config.rate_limit_errors", c.RateLimitErrors},
		{"dns_config.rate_limit_slip", c.RateLimitSlip},
	} {
		if n.value < 0 || n.value > ratelimit.Max {
			p.add(n.field, "%d is not between 0 and %d", n.value, ratelimit.Max)
		}
	}
}

func (l *Limits) validate(p *problems) {
	for _, n := range []struct {
		field string
		value int64
	}{
		{"limits.in_flight", int64(l.InFlight)}, {"limits.forwards", int64(l.Forwards)}, {"limits.queued", int64(l.Queued)},
		{"limits.conns", int64(l.Conns)}, {"limits.conns_per_host", int64(l.ConnsPerHost)},
		{"limits.pipeline", int64(l.Pipeline)}, {"limits.idle", int64(l.Idle)},
		{"limits.read", int64(l.Read)}, {"limits.write", int64(l.Write)},
	} {
		if n.value <= 0 {
			p.add(n.field, "%d is not positive", n.value)
		}
	}
	if l.Forwards >= l.InFlight {
		p.add("limits.forwards", "%d leaves nothing of in_flight (%d) for local answers", l.Forwards, l.InFlight)
	}
}

// Transfer says who may transfer the zones and who gets NOTIFY messages. A TSIG key that allows transfers works from
// any address.
type Transfer struct {
	// Networks may transfer the zones without a key.
	Networks []netip.Prefix `key:"networks"`
	// Secondaries are the servers that the leader notifies of changes, "ip" or "ip:port". They need a key unless they
	// are in Networks.
	Secondaries []string `key:"secondaries"`
	// Key names the TSIG key that signs NOTIFY messages and SOA queries to secondaries. If it is empty, they are not
	// signed.
	Key string `key:"key"`
	// NameServers are names of secondaries, added to the NS records of all zones. A name in our zones must resolve.
	NameServers []string `key:"name_servers"`
	// Signers are secondaries that sign the zones themselves. While DNSSEC is on, only they may transfer.
	Signers []netip.Prefix `key:"signers"`
}

// IsSigner reports whether a is the address of a secondary that signs the zones itself.
func (t *Transfer) IsSigner(a netip.Addr) bool { return InNetworks(t.Signers, a) }

// SecondaryAddrs returns the addresses of the secondaries, in the order of the configuration.
func (t *Transfer) SecondaryAddrs() []netip.AddrPort {
	var out []netip.AddrPort
	for _, text := range t.Secondaries {
		if a, err := secondaryAddr(text); err == nil {
			out = append(out, a)
		}
	}
	return out
}

func secondaryAddr(text string) (netip.AddrPort, error) {
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return netip.AddrPortFrom(a, 53), nil
	}
	return netip.ParseAddrPort(text)
}

func (c *Config) validateTransfer(p *problems) {
	const table = "dns_config.transfer."
	for i, text := range c.Transfer.Secondaries {
		if a, err := secondaryAddr(text); err != nil || a.Port() == 0 || a.Addr().IsUnspecified() {
			p.add(fmt.Sprintf(table+"secondaries[%d]", i), "%q is neither an IP address nor one with a port", text)
		} else if slices.Contains(c.Transfer.Secondaries[:i], text) {
			p.add(fmt.Sprintf(table+"secondaries[%d]", i), "%q is listed twice", text)
		}
	}
	for i, name := range c.Transfer.NameServers {
		field := fmt.Sprintf(table+"name_servers[%d]", i)
		if err := catalog.ValidHostName(strings.TrimSuffix(name, ".")); err != nil {
			p.add(field, "%v", err)
			continue
		}
		zones := c.domains()
		labels := splitName(originOf(name))
		z := zoneAmong(zones, labels)
		if z == nil {
			continue
		}
		below := texts(labels[:len(labels)-len(z.labels)])
		if parseName(below).form == formNode {
			continue
		}
		records, _ := c.statics(zones)
		if !slices.ContainsFunc(records, func(r staticRecord) bool { return r.zone == z && staticKey(r.labels) == staticKey(below) }) {
			p.add(field, "%q does not resolve: give it an address in dns_records, or name one outside %s", name, z.origin)
		}
	}
}

// ZoneSettings returns a checksum of each setting that affects the zones' content.
func (c *Config) ZoneSettings() catalog.ZoneSettings {
	sorted := func(texts []string, as func(string) string) []string {
		out := make([]string, len(texts))
		for i, t := range texts {
			out[i] = as(t)
		}
		slices.Sort(out)
		return out
	}
	same := func(t string) string { return t }
	ttls := map[string]uint32{}
	for name, ttl := range c.ServiceTTL {
		ttls[catalog.Fold(name)] = seconds(ttl)
	}
	alt := ""
	if c.AltDomain != "" {
		alt = originOf(c.AltDomain)
	}
	networks := make([]string, len(c.ReverseNetworks))
	for i, n := range c.ReverseNetworks {
		networks[i] = n.Masked().String()
	}
	s := catalog.ZoneSettings{Sums: map[string]string{}, OnlyPassing: c.OnlyPassing, Meta: len(c.ServiceMetaTXT) > 0}
	for key, value := range map[string]any{
		"domain": originOf(c.Domain), "alt_domain": alt, "datacenter": catalog.Fold(c.Datacenter), "dns_records": sorted(c.Records, same),
		"dns_config.node_ttl": seconds(c.NodeTTL), "dns_config.service_ttl": ttls, "dns_config.min_service_ttl": seconds(c.MinServiceTTL),
		"dns_config.max_service_ttl": seconds(c.MaxServiceTTL), "dns_config.soa": c.SOA, "dns_config.only_passing": c.OnlyPassing,
		"dns_config.service_meta_txt": sorted(c.ServiceMetaTXT, same), "dns_config.reverse_networks": sorted(networks, same),
		"dns_config.transfer.name_servers": sorted(c.Transfer.NameServers, originOf),
	} {
		text, err := json.Marshal(value)
		if err != nil {
			panic("dns: cannot encode a setting: " + err.Error())
		}
		sum := sha256.Sum256(text)
		s.Sums[key] = hex.EncodeToString(sum[:6])
	}
	return s
}
