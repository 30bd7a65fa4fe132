package dns_test

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"
	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testseed"
	"muster/dns/dnstest"
)

// Several property tests of this package check that their cases reach each path of the cache. Fewer cases miss some.
func init() { testseed.TryAllCases() }

// TestDenyAllocatesNothing queries names that were never seen before.
func TestDenyAllocatesNothing(t *testing.T) {
	cache, out := dnstest.NewHandler(t, dnstest.LiveSource{State: catalogOf(t, 20, 2)}, nil).NewCacheDriver(true, 1), make([]byte, 1232)
	for _, form := range []string{
		"x%d.service.consul.", "tag.x%d.service.consul.", "x%d.service.dc1.consul.", "_x%d._tcp.service.consul.", "_x%d._tag.service.consul.",
		"x%d.s1.service.consul.", "_s1._x%d.service.consul.", "_s1._x%d.consul.", "_x%d._tcp.consul.", "i._x%d._tcp.consul.", "x%d.node.consul.", "x%d.query.consul.", "x%d.consul.", "x%d.example.consul.",
	} {
		var queries [][]byte
		for i := range 300 {
			queries = append(queries, dnstest.PackQuery(t, fmt.Sprintf(form, i), mdns.TypeA, uint16(i%2)*1232))
		}
		i := 0
		ask := func() {
			if _, ok := cache.Denies(out, queries[i], dnstest.Localhost); !ok {
				t.Fatalf("%s: not denied", form)
			}
			i++
		}
		for range 50 { // warm up the templates and indexes
			ask()
		}
		if n := testing.AllocsPerRun(200, ask); n > 0 {
			t.Errorf("%s: %v allocations", form, n)
		}
	}
}

// TestDenialsMatchSlowPath checks that a fast NXDOMAIN has the same bytes as the slow path's, except for letter case.
// It uses random catalogs and settings, and names that nearly exist.
func TestDenialsMatchSlowPath(t *testing.T) {
	dnstest.Slow(t)
	asked, denied := 0, map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(t)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 19).Draw(t, "step") {
			case 0, 1, 2:
				p.change(t)
			case 3:
				p.reload(t)
			case 4:
				p.disturb(t)
			default:
				for range 5 {
					asked++
					if why, ok := p.deny(t, drawMessage(t, drawName(t))); ok {
						denied[why]++
					}
				}
			}
		}
	})
	for _, why := range []string{
		"", "no service", "no instance has the tag", "no instance", "no node", "no datacenter", "the name has none of these forms", "there is no such prepared query", "there is no service mesh",
	} {
		if denied[why] == 0 {
			t.Errorf("of %d names asked for, none was denied because of %q", asked, why)
		}
	}
	t.Logf("%d names asked for, denied %v", asked, denied)
}

// deny compares the fast NXDOMAIN with the slow path. It returns the EDE text up to its first quote, if the client gets
// one.
func (p *pair) deny(t *rapid.T, query []byte) (why string, ok bool) {
	client := netip.MustParseAddr(rapid.SampledFrom([]string{"127.0.0.1", "127.0.0.1", "10.0.0.5", "192.0.2.1"}).Draw(t, "client"))
	udp := rapid.IntRange(0, 4).Draw(t, "transport") > 0
	out := make([]byte, mdns.MaxMsgSize)
	n, ok := p.cache[udp].Denies(out, query, client)
	if !ok {
		return "", false
	}
	got, want := out[:n], exchange(&dnstest.Writer{From: client, OverUDP: udp}, p.h, query)
	if !bytes.Equal(inLower(blankCookie(got)), inLower(blankCookie(want))) {
		t.Fatalf("denied\n%x\nslow path\n%x\n%s", got, want, unpack(t, want))
	}
	if !bytes.Equal(questionIn(got), questionIn(query)) {
		t.Fatalf("reply %x to %x", got, query)
	}
	if m := unpack(t, got); m.Rcode != mdns.RcodeNameError {
		t.Fatalf("denied by %s", m)
	} else if o := m.IsEdns0(); o != nil {
		why, _, _ = strings.Cut(o.Option[len(o.Option)-1].(*mdns.EDNS0_EDE).ExtraText, ` "`)
		why, _, _ = strings.Cut(why, ":")
	}
	return why, true
}

// inLower lower-cases every byte of a message that could be a letter.
func inLower(msg []byte) []byte {
	out := bytes.Clone(msg)
	for i, c := range out {
		if 'A' <= c && c <= 'Z' {
			out[i] = c + 'a' - 'A'
		}
	}
	return out
}

// strangeLabels are labels that exist, labels that do not, and all keywords.
var strangeLabels = []string{
	"s0", "S1", "s2", "consul", "n0", "n1", "a", "b", "blue", "v1", "x", "i1.n0", "i2.a.b", "s0-", "s", "none", "nobody", "below", "made", "up", "y", "deep", "er", "fixed", "sub",
	"service", "node", "addr", "query", "connect", "virtual", "ingress", "dc", "dc1", "dc9", "ns", "hostmaster", "0a000109",
	"_s0", "_none", "_tcp", "_udp", "_blue", "_", "_dns-sd", "_services",
	"a.b", "b.", ".", "we\"ird", `back\slash`, "\x00\xff", "caf\xc3\xa9", " ", "*", "\x7f", strings.Repeat("l", 63), strings.Repeat("\x01", 63),
}

// strangeForms are name patterns; '?' stands for any label.
var strangeForms = []string{
	"?.service", "?.service", "?.?.service", "?.?.?.service", "?.service.?", "?.service.?.dc", "?._tcp.service", "_none.?.service", "?._tcp", "?._tcp.?",
	"?._none._tcp", "?.?._tcp", "?.node", "?.node", "?.?.node", "?.node.?", "?.query", "?.query", "q.query", "?.?.query", "q-?.query", "_?._?.query", "_q.query", "?.query.dc1", "?.?.connect", "?.addr", "?", "?", "?.?", "?.?.?", "?.?.?.?", "",
	"s0.service", "blue.s0.service", "?.s0.service", "?.s1.service", "?.x.s0.service", "x.?.s0.service", "x.blue.s0.service", "_s0._?.service", "_s0._?", "i1.n0._s0._tcp", "n0.node", "n1.node", "b.node", "a.b.node", // these may exist
	"none.service", "below.service", "made.node", "up.node", "?.made.node", "er", "fixed", "?.fixed", // records may be at or below these
	"?.service.ns", "?.x.hostmaster", "hostmaster", "9.0.0",
}

// drawName returns a name in wire format that may or may not exist.
func drawName(t *rapid.T) []byte {
	var labels []string
	for l := range strings.SplitSeq(rapid.SampledFrom(strangeForms).Draw(t, "form"), ".") {
		if l == "?" {
			l = rapid.OneOf(rapid.SampledFrom(strangeLabels), rapid.SampledFrom(strangeLabels), rapid.StringMatching(`[a-zA-Z0-9-]{1,16}`)).Draw(t, "label")
		}
		if l != "" {
			labels = append(labels, l)
		}
	}
	domain := rapid.SampledFrom([]string{"consul", "consul", "consul", "alt", "sub.consul", longDomain, "consul.alt", "10.in-addr.arpa", "com", ""}).Draw(t, "domain")
	if domain != "" {
		labels = append(labels, strings.Split(domain, ".")...)
	}
	name := wireName(labels)
	if rapid.IntRange(0, 9).Draw(t, "longest") == 0 {
		fill := rapid.SampledFrom([]string{"f", "\x00", "\\"}).Draw(t, "filled with")
		for space := 255 - len(name); space > 1; space = 255 - len(name) {
			labels = slices.Insert(labels, 0, strings.Repeat(fill, min(63, space-1)))
			name = wireName(labels)
		}
	}
	bits := rapid.Uint64().Draw(t, "case")
	for i, c := range name {
		if bits>>(i%64)&1 == 1 && 'a' <= c && c <= 'z' {
			name[i] = c - 'a' + 'A'
		}
	}
	return name
}

// wireName packs labels, and drops leading ones until the name is short enough.
func wireName(labels []string) []byte {
	for {
		var name []byte
		for _, l := range labels {
			name = append(append(name, byte(len(l))), l...)
		}
		if len(name) < 255 {
			return append(name, 0)
		}
		labels = labels[1:]
	}
}

// TestTagsComeAndGo checks that a denied tag is answered once an instance has it, and denied again when none has. It
// uses more services than the tag index holds.
func TestTagsComeAndGo(t *testing.T) {
	s := dnstest.Catalog(t, "node n1 10.0.0.1")
	d, _ := newMeteredCache(t, dnstest.LiveSource{State: s}, nil)
	instance := func(service int, tags ...string) command.Command {
		return &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{
			ID: fmt.Sprint("i", service), Name: fmt.Sprint("s", service), Address: "10.1.0.1", Weights: catalog.DefaultWeights, Tags: tags,
		}}
	}
	const services = 150
	for i := range services {
		dnstest.Apply(t, s, instance(i, fmt.Sprint("own", i)))
	}
	for i := range services { // after the other services have evicted its tags
		if got := d.answer(fmt.Sprintf("none.s%d.service.consul. A", i)); got != "NXDOMAIN" {
			t.Fatalf("a tag of no service: %q", got)
		}
		for _, other := range []int{i, i / 2, services - 1 - i} {
			if got := d.answer(fmt.Sprintf("own%[1]d.s%[1]d.service.consul. A", other)); got != "10.1.0.1" {
				t.Fatalf("its own tag of service %d: %q", other, got)
			}
		}
	}
	for _, step := range []struct {
		tags   []string
		name   string
		answer string
	}{
		{nil, "new", "NXDOMAIN"}, {[]string{"New"}, "new", "10.1.0.1"}, {[]string{"New"}, "other", "NXDOMAIN"},
		{[]string{"v1.Beta"}, "beta", "NOERROR"}, {[]string{"v1.Beta"}, "v1.beta", "10.1.0.1"}, {[]string{"v1.Beta"}, "v1", "NXDOMAIN"},
		{[]string{"v1.Beta"}, "v2.beta", "NXDOMAIN"}, {[]string{"a", "b"}, "a.b", "10.1.0.1"}, {[]string{"a", "b"}, "a.c", "NXDOMAIN"}, {nil, "a", "NXDOMAIN"},
	} {
		for i := range services {
			dnstest.Apply(t, s, instance(i, step.tags...))
			name := fmt.Sprintf("%s.s%d.service.consul.", step.name, i)
			got := d.answer(name + " A")
			_, denied := d.cache.Denies(make([]byte, 1232), dnstest.PackQuery(t, name, mdns.TypeA, 0), dnstest.Localhost)
			if got != step.answer || denied != (got == "NXDOMAIN") {
				t.Fatalf("%s with tags %v: %q, denied without a lookup: %t, want %q", name, step.tags, got, denied, step.answer)
			}
		}
	}
}

// TestManyTags uses a service with more tags than the tag index holds.
func TestManyTags(t *testing.T) {
	var tags []string
	for i := range 2000 {
		tags = append(tags, fmt.Sprint("t", i))
	}
	s := dnstest.Catalog(t, "node n1 10.0.0.1")
	dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{
		ID: "i", Name: "web", Address: "10.1.0.1", Weights: catalog.DefaultWeights, Tags: tags,
	}})
	d, _ := newMeteredCache(t, dnstest.LiveSource{State: s}, nil)
	for ask, want := range map[string]string{"t7.web.service.consul. A": "10.1.0.1", "none.web.service.consul. A": "NXDOMAIN"} {
		if got, path := d.ask(ask); got != want || path != "miss" {
			t.Errorf("%s: %q by %q", ask, got, path)
		}
	}
	if _, ok := d.cache.Denies(make([]byte, 1232), dnstest.PackQuery(t, "none.web.service.consul.", mdns.TypeA, 0), dnstest.Localhost); ok {
		t.Error("denied by what is not known")
	}
}
