package dns_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestCacheMatchesSlowPath checks that a cached reply equals the slow path's, except for the ID, letter case, and the
// selection and order of records. It uses random catalogs, settings and queries. In between, rows change here and in other
// datacenters, copies age, failures are announced, and the settings are reloaded.
func TestCacheMatchesSlowPath(t *testing.T) {
	dnstest.Slow(t)
	answered := 0
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(t)
		queries := [][]byte{drawQuery(t), drawQuery(t), drawQuery(t), drawQuery(t)} // only a few, so that changes hit cached answers
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 13).Draw(t, "step") {
			case 0, 1, 2:
				p.change(t)
			case 3:
				p.reload(t)
			case 4, 5:
				p.disturb(t)
			default:
				if p.ask(t, queries[rapid.IntRange(0, 3).Draw(t, "query")]) {
					answered++
				}
			}
		}
	})
	if answered == 0 {
		t.Error("the cache answered nothing")
	}
}

// pair has UDP and TCP caches, and a handler to compare them with.
type pair struct {
	state *state.State
	src   *agentSource
	h     *dns.Handler
	slow  *dns.Handler // caches nothing
	cfg   resolve.Config
	cache map[bool]dns.CacheDriver // true for UDP
}

func newPair(t *rapid.T) *pair {
	p := &pair{state: state.New()}
	if _, err := p.state.Apply(1, &command.SetLevel{Level: catalog.Level}); err != nil {
		t.Fatal(err)
	}
	p.src, p.cfg = newAgentSource(p.state, drawCatalog(t), drawCatalog(t)), drawConfig(t)
	var err error
	if p.h, err = dns.NewHandler(p.cfg, p.src, dnstest.NewDeps()); err != nil {
		t.Fatal(err)
	}
	if p.slow, err = dns.NewHandler(p.cfg, p.src, dnstest.NewDeps()); err != nil {
		t.Fatal(err)
	}
	dns.LargeFrom(p.h, rapid.SampledFrom([]int{1, 5, math.MaxInt}).Draw(t, "large"))
	dns.LargeFrom(p.slow, math.MaxInt)
	dns.CheckPatches(p.h, func(what string) { t.Fatal(what) })
	p.cache = map[bool]dns.CacheDriver{true: p.h.NewCacheDriver(true, 1), false: p.h.NewCacheDriver(false, 1)}
	for range rapid.IntRange(0, 20).Draw(t, "rows") {
		p.change(t)
	}
	weights := rapid.SampledFrom([][]int{{1, 2, 3}, {0, 1, 2}, {1, 5, 5}}).Draw(t, "weights of the crowd")
	for i := range rapid.SampledFrom([]int{0, 0, 40, 90}).Draw(t, "crowd") {
		instance := &catalog.Instance{
			ID: fmt.Sprint("crowd", i), Name: "s0", Address: fmt.Sprintf("10.9.0.%d", i), Port: i,
			Weights: catalog.Weights{Passing: weights[i%3]}, DNS: &catalog.InstanceDNS{Priority: i / 60},
		}
		if i%5 == 0 {
			instance.TaggedAddresses = map[string]catalog.ServiceAddress{"lan_ipv6": {Address: fmt.Sprintf("2001:db8:9::%x", i)}}
		}
		node := catalog.Node{Name: "n0", Datacenter: "dc1", Address: "10.0.0.9"}
		if _, err := p.state.Apply(p.state.Applied()+1, &command.Register{Node: node, Instance: instance}); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func drawCatalog(t *rapid.T) *state.State {
	s := state.New()
	for range rapid.IntRange(0, 8).Draw(t, "remote rows") {
		_, _ = s.Apply(s.Applied()+1, drawChange(t))
	}
	return s
}

// disturb changes an input other than the local rows and the settings.
func (p *pair) disturb(t *rapid.T) {
	ages := rapid.SampledFrom([]time.Duration{0, 0, 6 * time.Second, 7 * time.Second, 20 * time.Second, 2 * time.Minute, 2 * time.Hour})
	dc := p.src.copies[rapid.SampledFrom([]string{"dc2", "dc3"}).Draw(t, "datacenter")]
	switch rapid.IntRange(0, 13).Draw(t, "input") {
	case 0, 1:
		p.src.age = ages.Draw(t, "age")
	case 2, 3:
		dc.age = ages.Draw(t, "age of the copy")
	case 4:
		*rapid.SampledFrom([]*bool{&dc.unknown, &dc.loading, &dc.stopped}).Draw(t, "flag") = rapid.Bool().Draw(t, "set")
	case 5:
		dc.State = drawCatalog(t)
	case 6, 7:
		kinds := rapid.SampledFrom([]state.ExclusionKind{state.Failed, state.Failed, state.Removed, state.Untagged, state.HostDown})
		var failed []state.Exclusion
		for i := range p.state.Snapshot().Instances {
			if len(failed) < 5 && rapid.Bool().Draw(t, "announced") {
				failed = append(failed, state.Exclusion{Node: i.Node, ID: i.ID, Kind: kinds.Draw(t, "kind"), Tag: "blue"})
			}
		}
		p.src.Set(failed)
	case 11, 12, 13:
		sets := []resolve.NodeSet{nil, &nodeList{"n1"}, &nodeList{"n1", "a.b"}, &nodeList{"n0"}}
		p.src.outOfReach = rapid.SampledFrom(sets).Draw(t, "out of reach")
	default:
		_, _ = dc.Apply(dc.Applied()+1, drawChange(t))
	}
}

func (p *pair) reload(t *rapid.T) {
	p.cfg = drawConfig(t)
	for _, h := range []*dns.Handler{p.h, p.slow} {
		if err := h.Reload(p.cfg); err != nil {
			t.Fatal(err)
		}
	}
}

func drawConfig(t *rapid.T) resolve.Config {
	cfg := resolve.DefaultConfig()
	cfg.RateLimit, cfg.RateLimitErrors = 0, 0
	some := func(label string, of ...int) int { return rapid.SampledFrom(of).Draw(t, label) }
	cfg.ARecordLimit, cfg.UDPAnswerLimit = some("a_record_limit", 0, 0, 1, 3), some("udp_answer_limit", 0, 0, 2, 5)
	cfg.OnlyPassing, cfg.EnableTruncate = rapid.Bool().Draw(t, "only_passing"), rapid.Bool().Draw(t, "truncate")
	cfg.DisableCompression = some("compression", 0, 0, 1) == 1
	cfg.EnableAdditionalNodeMetaTXT = rapid.Bool().Draw(t, "meta")
	cfg.NSID = rapid.SampledFrom([]string{"", "agent-1"}).Draw(t, "nsid")
	cfg.MaxStale, cfg.FailoverMaxAge = time.Hour, 10*time.Second
	cfg.MaxStaleOf = map[string]time.Duration{"dc2": time.Minute}
	cfg.ServiceMetaTXT = []string{"m*"}
	cfg.NodeTTL = time.Duration(some("node_ttl", 0, 7)) * time.Second
	if some("static", 0, 1) == 1 {
		cfg.Records = []string{
			"fixed A 192.0.2.7", "fixed A 192.0.2.8", "to CNAME s0.service",
			"none.service TXT here", "x.below.service TXT there", "made.node A 192.0.2.9", "y.up.node.dc1 A 192.0.2.9", "deep.er A 192.0.2.9",
		}
	}
	if some("reverse", 0, 1) == 1 {
		cfg.ReverseNetworks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	}
	if some("recursor", 0, 0, 1) == 1 {
		cfg.Recursors = []string{"127.0.0.1:1"} // never contacted; see ask
		cfg.RecursorNetworks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	}
	cfg.SortByRTT, cfg.Node = some("sort_by_rtt", 0, 0, 1) == 1, "n0"
	cfg.PreferLocal, cfg.PreferLocalMin = some("prefer_local", 0, 0, 1) == 1, some("prefer_local_min", 1, 2)
	cfg.PreferReachable = some("prefer_reachable", 0, 1, 1) == 1
	cfg.Locality = catalog.Locality{Region: "eu", Zone: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "own zone")}
	cfg.AltDomain = rapid.SampledFrom([]string{"alt", "alt", "sub.consul", longDomain}).Draw(t, "alt_domain")
	cfg.Datacenter = rapid.SampledFrom([]string{"dc1", "dc1", "dc1", "DC1", "ns"}).Draw(t, "datacenter")
	return cfg
}

// longDomain makes some negative replies exceed 512 bytes when compression is off.
var longDomain = strings.Repeat("long", 8) + "." + strings.Repeat("long", 8) + ".alt"

func (p *pair) change(t *rapid.T) {
	c := drawChange(t)
	_, _ = p.state.Apply(p.state.Applied()+uint64(rapid.IntRange(1, 2).Draw(t, "skip")), c)
}

func drawChange(t *rapid.T) command.Command {
	node := rapid.SampledFrom([]string{"n0", "n1", "a.b"}).Draw(t, "node")
	id := fmt.Sprint("i", rapid.IntRange(0, 9).Draw(t, "id"))
	switch rapid.IntRange(0, 11).Draw(t, "change") {
	case 10, 11:
		return drawDynamic(t)
	case 8, 9:
		return drawPrepared(t)
	case 0:
		return &command.SetKey{Key: []byte("k"), Value: []byte(id)}
	case 1:
		return &command.Deregister{Node: node, ServiceID: id}
	case 2:
		c := drawOwnCheck(t)
		return &command.SetStatus{Node: node, CheckID: "c" + id, Status: c.Status, Condition: c.Condition, LateCause: c.LateCause}
	case 3:
		if rapid.IntRange(0, 3).Draw(t, "whole node") == 0 {
			return &command.Deregister{Node: node}
		}
	}
	if rapid.IntRange(0, 5).Draw(t, "move") == 0 {
		return coordinate(node, rapid.IntRange(0, 3).Draw(t, "to"))
	}
	c := &command.Register{Node: catalog.Node{Name: node, Datacenter: "dc1", Address: drawAddress(t, "node")}}
	if zone := rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "zone"); zone != "" {
		c.Node.Locality = &catalog.Locality{Region: "eu", Zone: zone}
	}
	if rapid.Bool().Draw(t, "same node") {
		c.Node.Address = "10.0.0.9"
	}
	if rapid.Bool().Draw(t, "meta") {
		c.Node.Meta = map[string]string{"rack": id}
	}
	if rapid.IntRange(0, 5).Draw(t, "node only") == 0 {
		c.Checks = []*catalog.Check{{ID: "node", Status: drawStatus(t)}}
		return c
	}
	c.Instance = &catalog.Instance{
		ID: id, Name: rapid.SampledFrom([]string{"s0", "S1", "s2", "consul"}).Draw(t, "service"), Address: drawAddress(t, "instance"),
		Port: rapid.IntRange(0, 3).Draw(t, "port"), Tags: rapid.SliceOfN(rapid.SampledFrom([]string{"blue", "v1.x", "x"}), 0, 2).Draw(t, "tags"),
		Weights: catalog.Weights{Passing: rapid.IntRange(0, 5).Draw(t, "weight"), Warning: 1},
	}
	if rapid.IntRange(0, 3).Draw(t, "wishes") == 0 {
		c.Instance.DNS = &catalog.InstanceDNS{Priority: rapid.IntRange(0, 2).Draw(t, "priority"), ALPN: []string{"h2"}}
	}
	if rapid.Bool().Draw(t, "instance meta") {
		c.Instance.Meta = map[string]string{"m1": id}
	}
	c.Checks = []*catalog.Check{{ID: "c" + id, ServiceID: id, Status: drawStatus(t)}}
	return c
}

// drawPrepared creates or deletes a prepared query, or changes a node's coordinate.
func drawPrepared(t *rapid.T) command.Command {
	some := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }
	id := "00000000-0000-4000-8000-00000000000" + some("query", "0", "1", "2")
	q := catalog.PreparedQuery{ID: id, Name: some("name", "q", "q", "b.q", "none"), TTL: some("ttl", "", "9s"), Service: catalog.ServiceQuery{
		Service: some("service", "s0", "S1", "nothing"), Near: some("near", "", "", "n1", "_agent", "_ip"), OnlyPassing: rapid.Bool().Draw(t, "passing"),
	}}
	q.Service.Failover.NearestN = rapid.IntRange(0, 2).Draw(t, "failover")
	switch rapid.IntRange(0, 9).Draw(t, "prepared") {
	case 0:
		return &command.DeletePreparedQuery{ID: id}
	case 1:
		at := catalog.Coordinate{Vec: make([]float64, catalog.CoordinateDimensions)}
		at.Vec[0] = rapid.Float64Range(0, 1).Draw(t, "at")
		return &command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{{Node: some("moves", "n0", "n1", "a.b"), Coord: at}}}
	case 2, 3:
		q.Service.Tags = []string{some("tag", "blue", "!blue", "!X")}
	case 4, 5:
		q.Name, q.Template = some("prefix", "", "q-", "q"), &catalog.QueryTemplate{Regexp: some("regexp", "", "^q-(.*)$", `^(.*)\.q`)}
		q.Service.Service = some("of the name", "${match(1)}", "${name.full}", "${name.suffix}")
	case 6:
		q.Service.Failover = catalog.QueryFailover{Targets: []catalog.QueryTarget{{Service: "s2"}, {Datacenter: "dc3"}}}
	case 7:
		q.Service.IgnoreCheckIDs = []string{"ci1", "ci2", "node"}
	}
	return &command.SetPreparedQuery{Query: q, Checked: true} // replaces an existing query
}

func drawStatus(t *rapid.T) catalog.Status {
	return rapid.SampledFrom([]catalog.Status{catalog.Passing, catalog.Passing, catalog.Warning, catalog.Critical}).Draw(t, "status")
}

func drawAddress(t *rapid.T, of string) string {
	n := rapid.IntRange(0, 40).Draw(t, "address of "+of)
	switch {
	case n == 0 && of == "instance":
		return ""
	case n == 1:
		return "s0.service.consul"
	case n == 2:
		return "www.example.com"
	case n == 3:
		return "s0.service.dc2.consul"
	case n == 38:
		return "127.0.0.1"
	case n == 39:
		return "::1"
	case n < 8:
		return fmt.Sprintf("2001:db8::%x", n)
	}
	return fmt.Sprintf("10.0.1.%d", n)
}

func drawQuery(t *rapid.T) []byte {
	name := rapid.SampledFrom([]string{
		"s0.service.consul.", "s1.service.consul.", "s2.service.dc1.consul.", "s0.service.dc1.dc.consul.", "s0.service.alt.",
		"blue.s0.service.consul.", "v1.x.s0.service.consul.", "x.s0.service.consul.", "x.blue.s0.service.consul.",
		"_s0._tcp.service.consul.", "_s0._tcp.consul.", "_s0._blue.service.consul.", "nothing.service.consul.", "s0.service.dc9.consul.",
		"s0.service.dc2.consul.", "s1.service.dc2.consul.", "s0.service.dc3.consul.", "n0.node.dc2.consul.", "q.query.dc2.consul.",
		"s0.service.all.dcs.consul.", "s1.service.nearest.dcs.consul.", "s2.service.nearest.dcs.consul.",
		"n0.node.consul.", "n1.node.consul.", "b.node.consul.", "nobody.node.consul.", "0a000109.addr.consul.", "zz.addr.consul.",
		"w.consul.", "x.w.consul.", "w.alt.", "y.x.w.consul.", "_acme-challenge.s0.service.consul.", "_acme-challenge.consul.",
		"consul.", "alt.", "ns.consul.", "service.consul.", "consul.service.consul.", "fixed.consul.", "to.consul.", "q.query.consul.", "q.query.consul.", "q-s0.query.consul.", "_q._x.query.consul.", "b.q.query.dc1.consul.", "_q.query.consul.",
		"9.0.0.10.in-addr.arpa.", "12.1.0.10.in-addr.arpa.", "1.2.3.4.in-addr.arpa.", "0.10.in-addr.arpa.", "example.com.", ".",
		"_services._dns-sd._udp.consul.", "b._dns-sd._udp.consul.", `we\.ird.service.consul.`, `\000\255.node.consul.`,
	}).Draw(t, "name")
	msg := make([]byte, 255)
	end, err := mdns.PackDomainName(mixCase(name, rapid.Uint64().Draw(t, "case")), msg, 0, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	return drawMessage(t, msg[:end])
}

// drawMessage returns a query for a name in wire format.
func drawMessage(t *rapid.T, name []byte) []byte {
	m := &mdns.Msg{}
	m.Id = rapid.Uint16().Draw(t, "id")
	m.Question = []mdns.Question{{Name: ".", Qclass: mdns.ClassINET, Qtype: rapid.SampledFrom([]uint16{
		mdns.TypeA, mdns.TypeA, mdns.TypeAAAA, mdns.TypeSRV, mdns.TypeSRV, mdns.TypeTXT, mdns.TypeANY, mdns.TypeSOA, mdns.TypeNS, mdns.TypePTR,
		mdns.TypeCNAME, mdns.TypeHTTPS, mdns.TypeSVCB, mdns.TypeMX, mdns.TypeAXFR, 65280, 0,
	}).Draw(t, "type")}}
	m.RecursionDesired, m.CheckingDisabled = rapid.Bool().Draw(t, "rd"), rapid.Bool().Draw(t, "cd")
	m.AuthenticatedData, m.Truncated = rapid.Bool().Draw(t, "ad"), rapid.Bool().Draw(t, "tc")
	if size := rapid.SampledFrom([]int{-1, 0, 511, 512, 540, 600, 1000, 1232, 4096}).Draw(t, "edns"); size >= 0 {
		m.SetEdns0(uint16(size), rapid.Bool().Draw(t, "do"))
		m.IsEdns0().Option = rapid.SliceOfN(rapid.SampledFrom(queryOptions), 0, 3).Draw(t, "options")
	}
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	const at = 12 // offset of the root label
	return slices.Concat(msg[:at], name, msg[at+1:])
}

// clientCookie appears nowhere else in a message.
const clientCookie = "\xf1\xf2\xf3\xf4\xf5\xf6\xf7\xf8"

func option(code uint16, data string) mdns.EDNS0 {
	return &mdns.EDNS0_LOCAL{Code: code, Data: []byte(data)}
}

// queryOptions has every option that gets a reply, an unknown one and a malformed one.
var queryOptions = []mdns.EDNS0{
	option(mdns.EDNS0COOKIE, clientCookie), option(mdns.EDNS0COOKIE, clientCookie+"of another server"),
	option(mdns.EDNS0SUBNET, "\x00\x01\x18\x00\x0a\x00\x01"), option(mdns.EDNS0SUBNET, "\x00\x02\x20\x00\x20\x01\x0d\xb8"),
	option(mdns.EDNS0SUBNET, "\x00\x01\x00\x00"), option(mdns.EDNS0NSID, ""), option(mdns.EDNS0TCPKEEPALIVE, ""),
	option(mdns.EDNS0PADDING, "\x00\x00\x00"), option(65001, "unknown"), option(mdns.EDNS0COOKIE, "short"),
}

// blankCookie clears the time and the hash of a reply's server cookie, which differ from call to call.
func blankCookie(reply []byte) []byte {
	if at := bytes.LastIndex(reply, []byte(clientCookie+"\x01\x00\x00\x00")); at >= 0 {
		clear(reply[at+12 : at+24])
	}
	return reply
}

func mixCase(name string, bits uint64) string {
	if strings.Contains(name, `\`) {
		return name
	}
	b := []byte(name)
	for i := range b {
		if bits>>(i%64)&1 == 1 && 'a' <= b[i] && b[i] <= 'z' {
			b[i] -= 'a' - 'A'
		}
	}
	return string(b)
}

// ask compares the cache with the slow path, and reports whether the cache answered.
func (p *pair) ask(t *rapid.T, query []byte) bool {
	client := netip.MustParseAddr(rapid.SampledFrom([]string{"127.0.0.1", "10.0.0.5", "192.0.2.1"}).Draw(t, "client"))
	udp := rapid.IntRange(0, 4).Draw(t, "transport") > 0
	out := make([]byte, mdns.MaxMsgSize)
	n, ok := p.cache[udp].Answer(out, query, client)
	got := out[:n]
	if !ok || rapid.IntRange(0, 3).Draw(t, "shared cache") == 0 {
		if got, ok = dns.AnswerLarge(p.h, query, client, udp); !ok {
			return false
		}
	}
	w := &dnstest.Writer{From: client, OverUDP: udp}
	want := withSame(t, drawsIn, unpack(t, got), func() []byte { return exchange(w, p.slow, query) }) // a recursor would give an error
	if maxSize := udpLimit(unpack(t, query), client); udp && len(got) > maxSize {
		t.Fatalf("%d octets over UDP for a client that takes %d", len(got), maxSize)
	}
	if !bytes.Equal(got[:2], query[:2]) || !bytes.Equal(questionIn(got), questionIn(query)) {
		t.Fatalf("reply %x to %x", got, query)
	}
	p.compare(t, unpack(t, blankCookie(got)), unpack(t, blankCookie(want)), query, udp)
	return true
}

// withSame asks until the reply has drawn the same as another. It gives up after many tries.
func withSame(t *rapid.T, drawn func(*mdns.Msg) string, like *mdns.Msg, ask func() []byte) (reply []byte) {
	for range 500 {
		reply = ask()
		if drawn(unpack(t, reply)) == drawn(like) {
			break
		}
	}
	return reply
}

// aliasesIn returns the host names that a reply has drawn.
func aliasesIn(m *mdns.Msg) string {
	all := slices.DeleteFunc(slices.Concat(m.Answer, m.Extra), func(rr mdns.RR) bool { return rr.Header().Rrtype != mdns.TypeCNAME })
	return strings.ToLower(fmt.Sprint(sections(&mdns.Msg{Answer: all})))
}

// drawsIn adds the number of addresses, which depends on the light ones that a reply has drawn.
func drawsIn(m *mdns.Msg) string {
	if qtype := m.Question[0].Qtype; qtype != mdns.TypeA && qtype != mdns.TypeAAAA && qtype != mdns.TypeANY {
		return aliasesIn(m)
	}
	return fmt.Sprint(aliasesIn(m), len(m.Answer), m.Truncated)
}

// udpLimit returns the size limit of a UDP reply. On loopback only the client's size counts.
func udpLimit(query *mdns.Msg, client netip.Addr) int {
	o := query.IsEdns0()
	switch {
	case o == nil:
		return 512
	case client.IsLoopback():
		return max(int(o.UDPSize()), 512)
	}
	return min(max(int(o.UDPSize()), 512), 1232)
}

// questionIn returns the bytes of a message's question.
func questionIn(msg []byte) []byte {
	end := 12
	for msg[end] != 0 {
		end += 1 + int(msg[end])
	}
	return msg[12 : end+5]
}

func unpack(t rapid.TB, msg []byte) *mdns.Msg {
	m := new(mdns.Msg)
	if err := m.Unpack(msg); err != nil {
		t.Fatalf("%x: %v", msg, err)
	}
	return m
}

func (p *pair) compare(t *rapid.T, got, want *mdns.Msg, query []byte, udp bool) {
	g, w := sections(got), sections(want)
	if got.MsgHdr == want.MsgHdr && slices.EqualFunc(g[:], w[:], slices.Equal) {
		return
	}
	// Both may be subsets. They must then come from the same RRset.
	all := p.universe(t, got, query, udp)
	whole := sections(all)
	if len(whole[0]) <= len(g[0]) && len(whole[2]) <= len(g[2]) {
		t.Fatalf("cache says\n%s\nslow path\n%s", got, want)
	}
	if fmt.Sprint(got.IsEdns0()) != fmt.Sprint(want.IsEdns0()) {
		t.Fatalf("the OPT records differ: cache says\n%s\nslow path\n%s", got, want)
	}
	got.Truncated, want.Truncated = got.Truncated && sameSize(all), want.Truncated && sameSize(all)
	if got.MsgHdr != want.MsgHdr || !slices.Equal(g[1], w[1]) || sameSize(all) && len(g[0]) != len(w[0]) {
		t.Fatalf("cache says\n%s\nslow path\n%s", got, want)
	}
	for i, section := range g {
		if len(slices.Compact(slices.Clone(section))) != len(section) {
			t.Fatalf("duplicate record\n%s", got)
		}
		for _, rr := range section {
			if !slices.Contains(whole[i], rr) && !strings.Contains(rr, "opt pseudosection") {
				t.Fatalf("%s is not in\n%s", rr, all)
			}
		}
	}
}

// universe returns the answer to a query without any limit of size or count.
func (p *pair) universe(t *rapid.T, like *mdns.Msg, query []byte, udp bool) *mdns.Msg {
	cfg := p.cfg
	cfg.ARecordLimit = math.MaxUint16 // with any limit, no address is light
	cfg.UDPAnswerLimit = 0
	h, err := dns.NewHandler(cfg, p.src, dnstest.NewDeps())
	if err != nil {
		t.Fatal(err)
	}
	return unpack(t, withSame(t, aliasesIn, like, func() []byte { return dns.FullReply(h, query, udp) }))
}

// sameSize reports whether all answer records have the same size, so that all selections do.
func sameSize(m *mdns.Msg) bool {
	return !slices.ContainsFunc(m.Answer, func(rr mdns.RR) bool { return mdns.Len(rr) != mdns.Len(m.Answer[0]) })
}

// sections returns the records of each section as sorted lower-case text.
func sections(m *mdns.Msg) (out [3][]string) {
	for i, section := range [3][]mdns.RR{m.Answer, m.Ns, m.Extra} {
		for _, rr := range section {
			out[i] = append(out[i], strings.ToLower(rr.String()))
		}
		slices.Sort(out[i])
	}
	return out
}

func exchange(w *dnstest.Writer, h *dns.Handler, query []byte) []byte {
	h.ServeWire(context.Background(), w, query)
	return w.Replies[len(w.Replies)-1]
}
