package resolve

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/dns/balance"
	"muster/dns/internal/wire"
)

// minSRVSize is the size of the smallest SRV record: a compressed owner and the root as target.
const minSRVSize = 2 + wire.RecordFixed + 6 + 1

// srvAnswer answers with one SRV record per target and port (RFC 2782). The additional section has each target's
// addresses once.
func (l *lookup) srvAnswer(live []candidate, ttl uint32) Answer {
	type endpoint struct {
		target string
		port   int
	}
	live = filterCandidates(live, func(c *candidate) bool { return !c.at.none() })
	live = l.prefer(l.reachableTargets(live))
	set, targets, shares := make([]*candidate, 0, len(live)), make([]string, 0, len(live)), make([]balance.Share, 0, len(live))
	at := make(map[endpoint]int, len(live))
	for n := range live {
		c := &live[n]
		t := l.target(c.Node, c.at)
		key := endpoint{catalog.Fold(t), c.Instance.Port}
		i, dup := at[key]
		l.snap.markCoupled(dup || c.at.host != "")
		if dup {
			if c.share().Better(shares[i]) {
				set[i], shares[i] = c, c.share()
			}
			continue
		}
		at[key] = len(set)
		set, targets, shares = append(set, c), append(targets, t), append(shares, c.share())
	}
	picks := l.pick(shares, l.limit(len(set), 0, 0))
	answer, records := make([]dns.RR, len(picks)), make([]dns.SRV, len(picks))
	g := glue{lookup: l, ttl: ttl, seen: map[string]bool{}}
	bare := l.noGlue || len(picks) > dns.MaxMsgSize/minSRVSize // glue would never fit
	for n, i := range picks {
		records[n] = dns.SRV{
			Hdr: header(l.name, dns.TypeSRV, ttl), Priority: uint16(set[i].priority()),
			Weight: uint16(set[i].weight), Port: uint16(set[i].Instance.Port), Target: targets[i],
		}
		answer[n] = &records[n]
		if !bare && g.add(targets[i], *set[i]) && g.hasRoom() && l.addsNodeMeta(targets[i], set[i]) {
			g.addRepeated(metaTXT(targets[i], set[i].Node.Meta, ttl, everyKey)...)
		}
	}
	a := l.found(answer, NoSuchType)
	a.Extra = g.records
	return a
}

// addsNodeMeta reports whether an SRV target gets TXT records in the additional section. Only a node's name really has
// them, so at another target they cannot be signed.
func (l *lookup) addsNodeMeta(target string, c *candidate) bool {
	return l.cfg.EnableAdditionalNodeMetaTXT && (!l.signed || target == l.nodeName(c.Node, c.at))
}

func (l *lookup) nodeName(n *catalog.Node, at addresses) string {
	return under(n.Name+".node."+cmp.Or(at.datacenter, l.dc), l.domain)
}

// target returns the SRV or NS target of an instance, or "" if it has no address. That is its host name if it has one,
// or else its node's name. It is a HEX.addr name if the instance has its own address, or if the node's name is invalid
// or hidden by ACLs.
func (l *lookup) target(n *catalog.Node, at addresses) string {
	switch {
	case at.none():
		return ""
	case at.host != "":
		return at.host
	case !at.own && catalog.ValidNodeName(n.Name) == nil && l.snap.visible(acl.Node, n.Name):
		if name := l.nodeName(n, at); validName(name) {
			return name
		}
	}
	return targetLabel(at) + ".addr." + cmp.Or(at.datacenter, l.dc) + "." + l.domain
}

// glue collects the additional section: the addresses of targets, each target once.
type glue struct {
	*lookup
	ttl     uint32
	seen    map[string]bool
	records []dns.RR
	spent   int // see maxGlueBytes
}

// maxGlueBytes limits the additional records that many targets can repeat. Each target may bring the metadata of the same
// node, or be a name for the same large service. A reply holds only a small part of this, and the records are optional,
// so the remaining targets get none.
const maxGlueBytes = 4 << 20

func (g *glue) hasRoom() bool { return g.spent < maxGlueBytes }

// addRepeated adds records that count towards maxGlueBytes.
func (g *glue) addRepeated(records ...dns.RR) {
	for _, rr := range records {
		g.spent += dns.Len(rr)
	}
	g.records = append(g.records, records...)
}

// add adds the addresses of an instance's target. It reports false if the target was added before.
func (g *glue) add(target string, c candidate) bool {
	key := catalog.Fold(target)
	if g.seen[key] {
		return false
	}
	g.seen[key] = true
	if c.at.host != "" {
		g.addHost(target)
		return true
	}
	for _, a := range c.at.all() {
		g.records = append(g.records, addressRecord(target, a, g.ttl))
	}
	return true
}

// addHost adds the addresses of a host name within our zones.
func (g *glue) addHost(host string) {
	if !g.hasRoom() {
		return
	}

	have := map[string]bool{} // a CNAME would be found once per type
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		sub, ok := g.untraced().follower(host)
		if !ok || sub == nil { // sub is nil for the name that is being answered
			return
		}

		found := sub(t)
		g.spent += found.Instances * smallestRecord // they were all read, even if few are answered
		for _, rr := range found.Answer {
			if text := rr.String(); !have[text] {
				have[text] = true
				g.addRepeated(rr)
			}
		}
	}
}

// ExternalTargets returns the distinct SRV targets of an answer that are outside our zones.
func (r *Resolver) ExternalTargets(a *Answer) []string {
	var targets []string
	seen := map[string]bool{}
	for _, rr := range a.Answer {
		srv, ok := rr.(*dns.SRV)
		if !ok {
			break
		}
		if r.Owns(srv.Target) {
			continue
		}

		folded := catalog.Fold(srv.Target)
		if !seen[folded] {
			seen[folded] = true
			targets = append(targets, srv.Target)
		}
	}
	return targets
}

// LeavesNoRoom reports whether an answer's SRV records certainly overflow a reply of this size. The reply then has no
// additional section.
func (a *Answer) LeavesNoRoom(size int) bool {
	for _, rr := range a.Answer {
		if srv, ok := rr.(*dns.SRV); ok {
			size -= minSRVSize + len(srv.Target)
		}
	}
	return size < 0
}

// bindings answers with HTTPS or SVCB records (RFC 9460) for the instances that declare protocols. ok is false if there
// are none, or if the name is a CNAME; a client then asks at the CNAME's target.
func (l *lookup) bindings(live []candidate, ttl uint32, qtype uint16) (a Answer, ok bool) {
	var set []candidate
	for _, c := range live {
		if c.protocols() != nil && !c.at.none() {
			set = append(set, c)
		}
	}
	if len(set) == 0 || !slices.ContainsFunc(l.active(live), candidate.hasIP) {
		return Answer{}, false
	}
	set = l.prefer(l.reachableTargets(set))
	ranks := ranksOf(set)
	g := glue{lookup: l, ttl: ttl, seen: map[string]bool{}}
	for _, i := range l.pick(shares(set), l.limit(len(set), 0, 0)) {
		target := l.target(set[i].Node, set[i].at)
		a.Answer = append(a.Answer, l.binding(set[i], target, ranks[i], ttl, qtype))
		g.add(target, set[i])
	}
	a.Authoritative, a.Extra = true, g.records
	return a, true
}

// protocols returns the ALPN IDs that an instance declares, or nil.
func (c candidate) protocols() []string {
	if c.Instance == nil || c.Instance.DNS == nil || len(c.Instance.DNS.ALPN) == 0 {
		return nil
	}
	return c.Instance.DNS.ALPN
}

// ranksOf maps SRV priorities to ranks from 1. An SRV priority may be 0, but a SvcPriority of 0 means AliasMode (RFC
// 9460 section 2.4.2).
func ranksOf(set []candidate) []uint16 {
	var priorities []int
	for _, c := range set {
		priorities = append(priorities, c.priority())
	}
	slices.Sort(priorities)
	priorities = slices.Compact(priorities)
	out := make([]uint16, len(set))
	for i, c := range set {
		at, _ := slices.BinarySearch(priorities, c.priority())
		out[i] = uint16(at + 1)
	}
	return out
}

// binding returns the HTTPS or SVCB record of one instance, with its addresses as hints.
func (l *lookup) binding(c candidate, target string, rank uint16, ttl uint32, qtype uint16) dns.RR {
	s := dns.SVCB{Hdr: header(l.name, qtype, ttl), Priority: rank, Target: target}
	s.Value = append(s.Value, &dns.SVCBAlpn{Alpn: c.protocols()})
	if p := c.Instance.Port; p > 0 {
		s.Value = append(s.Value, &dns.SVCBPort{Port: uint16(p)})
	}
	for _, ip := range c.at.all() {
		if ip.Is4() {
			s.Value = append(s.Value, &dns.SVCBIPv4Hint{Hint: []net.IP{ip.AsSlice()}})
		} else {
			s.Value = append(s.Value, &dns.SVCBIPv6Hint{Hint: []net.IP{ip.AsSlice()}})
		}
	}
	if qtype == dns.TypeHTTPS {
		return &dns.HTTPS{SVCB: s}
	}
	return &s
}

// bindingKey identifies the instance of an HTTPS or SVCB record.
func bindingKey(s *dns.SVCB) string {
	key := catalog.Fold(s.Target)
	for _, v := range s.Value {
		if v.Key() == dns.SVCB_PORT {
			key += ":" + v.String()
		}
	}
	return key
}

// rawPrefix marks meta keys whose value becomes the TXT record without the key. It is case-insensitive.
const rawPrefix = "rfc1035-"

// metaTXT returns a TXT record for each wanted meta key, sorted by key.
func metaTXT(owner string, meta map[string]string, ttl uint32, want func(string) bool) []dns.RR {
	var out []dns.RR
	for _, k := range slices.Sorted(maps.Keys(meta)) {
		if want(k) {
			out = append(out, &dns.TXT{Hdr: header(owner, dns.TypeTXT, ttl), Txt: wire.TXTStrings(metaText(k, meta[k]))})
		}
	}
	return out
}

func everyKey(string) bool { return true }

// metaText formats a meta pair for a TXT record.
func metaText(key, value string) string {
	if len(key) >= len(rawPrefix) && catalog.EqualFold(key[:len(rawPrefix)], rawPrefix) {
		return value
	}
	return rfc1464Key(key) + "=" + strings.ReplaceAll(value, "`", "``")
}

// rfc1464Key escapes an attribute name (RFC 1464 section 2): '`' and '=' anywhere, and blanks at either end.
func rfc1464Key(key string) string {
	inner := strings.Trim(key, " \t")
	lead := key[:len(key)-len(strings.TrimLeft(key, " \t"))]
	trail := key[len(lead)+len(inner):]
	var b strings.Builder
	quote := func(s, special string) {
		for i := range len(s) {
			if strings.IndexByte(special, s[i]) >= 0 {
				b.WriteByte('`')
			}
			b.WriteByte(s[i])
		}
	}
	quote(lead, " \t")
	quote(inner, "`=")
	quote(trail, " \t")
	return b.String()
}

// instanceTXT returns the TXT records of a service: the distinct meta pairs that are enabled for DNS.
func (l *lookup) instanceTXT(live []candidate, ttl uint32) []dns.RR {
	var out []dns.RR
	seen := map[string]bool{}
	for _, c := range live {
		for _, rr := range metaTXT(l.name, c.Instance.Meta, ttl, l.sharesMeta) {
			if key := rr.String(); !seen[key] {
				seen[key] = true
				out = append(out, rr)
			}
		}
	}
	return out
}

// sharesMeta reports whether Config.ServiceMetaTXT includes a key.
func (l *lookup) sharesMeta(key string) bool {
	return slices.ContainsFunc(l.metaKeys, func(k string) bool {
		if prefix, ok := strings.CutSuffix(k, "*"); ok {
			return strings.HasPrefix(key, prefix)
		}
		return k == key
	})
}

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
		l.step.ttl(ttl, api.NoServiceTTL)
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
