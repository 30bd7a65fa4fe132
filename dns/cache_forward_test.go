package dns_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"
	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/contrib/testkit/testsize"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// fromUpstream is in every reply of dialUpstream.
const fromUpstream = "upstream"

// dialUpstream connects to a recursor in memory. The first label of a name selects its reply.
func dialUpstream(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		defer theirs.Close()
		buf, query := make([]byte, 512), new(mdns.Msg)
		if n, err := theirs.Read(buf); err == nil && query.Unpack(buf[:n]) == nil {
			reply, _ := upstreamReply(query).Pack()
			_, _ = theirs.Write(reply)
			_, _ = theirs.Read(buf) // until it is closed
		}
	}()
	return ours, nil
}

func upstreamReply(query *mdns.Msg) *mdns.Msg {
	if strings.HasSuffix(query.Question[0].Name, ".hosts.test.") {
		return hostReply(query)
	}

	m, name := new(mdns.Msg).SetReply(query), query.Question[0].Name
	m.Authoritative, m.AuthenticatedData, m.Compress = true, true, true
	add := func(to *[]mdns.RR, format string, args ...any) {
		record, _ := mdns.NewRR(fmt.Sprintf(format, args...))
		*to = append(*to, record)
	}
	switch first, _, _ := strings.Cut(strings.ToLower(name), "."); first {
	case "none":
		m.Rcode = mdns.RcodeNameError
		add(&m.Ns, "example.com. 300 SOA %s.example.com. h.example.com. 1 2 3 4 40", fromUpstream)
	case "failing":
		m.Rcode = mdns.RcodeServerFailure
	default:
		add(&m.Answer, "%s 300 CNAME %s.example.com.", name, fromUpstream)
		if first == "www" && query.Question[0].Qtype == mdns.TypeAAAA { // without it, NODATA is not cached
			add(&m.Ns, "example.com. 300 SOA ns.example.com. h.example.com. 1 2 3 4 40")
		}
		for i := range map[string]int{"near-512": 27, "over-1232": 80}[first] + 1 {
			add(&m.Answer, "%s.example.com. 60 A 192.0.2.%d", fromUpstream, i)
		}
	}
	return m.SetEdns0(4096, false)
}

// forwardingHandler returns a handler whose recursor is dialUpstream.
func forwardingHandler(t rapid.TB, cfg resolve.Config, src resolve.Source) *dns.Handler {
	deps := dnstest.NewDeps()
	deps.Dial = dialUpstream
	h, err := dns.NewHandler(cfg, src, deps)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func drawForwarding(t *rapid.T) resolve.Config {
	cfg := resolve.DefaultConfig()
	cfg.RateLimit, cfg.RateLimitErrors, cfg.NSID, cfg.Recursors = 0, 0, "agent-1", []string{"192.0.2.53"}
	cfg.RecursorNetworks = []netip.Prefix{netip.MustParsePrefix(rapid.SampledFrom([]string{"10.0.0.0/8", "127.0.0.0/8"}).Draw(t, "may recurse"))}
	switch rapid.IntRange(0, 9).Draw(t, "setting") {
	case 7:
		cfg.AltDomain = "example.com"
	case 8:
		cfg.ReverseNetworks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	case 9:
		cfg.DisableCompression = true
	}
	return cfg
}

// TestForwardedMatchesSlowPath checks that both paths send the same bytes for a recursor's cached answer, and that
// neither sends it to a client that may not recurse. In between, answers age, names become ours, clients lose their
// permission, and the agent loses its servers.
func TestForwardedMatchesSlowPath(t *testing.T) {
	dnstest.Slow(t)
	forwarded := map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			catalogState, cfg := state.New(), drawForwarding(t)
			for name, address := range map[string]string{"hosted": "www.example.com", "dangling": "none.example.com"} {
				node := catalog.Node{Name: "cloud", Datacenter: "dc1", Address: "192.0.2.200"}
				if _, err := catalogState.Apply(catalogState.Applied()+1, &command.Register{Node: node, Instance: &catalog.Instance{ID: name, Name: name, Address: address}}); err != nil {
					t.Fatal(err)
				}
			}
			src := &adjustable{resolve.View{Snapshot: catalogState.Snapshot(), Ready: true}}
			h := forwardingHandler(t, cfg, src)
			caches := map[bool]dns.CacheDriver{true: h.NewCacheDriver(true, 1), false: h.NewCacheDriver(false, 1)}
			queries := [][]byte{drawOutsideQuery(t), drawOutsideQuery(t), drawOutsideQuery(t)}
			for range 60 {
				switch rapid.IntRange(0, 19).Draw(t, "step") {
				case 16:
					time.Sleep(time.Duration(rapid.IntRange(0, 70_000).Draw(t, "milliseconds")) * time.Millisecond)
				case 17:
					cfg = drawForwarding(t)
					if err := h.Reload(cfg); err != nil {
						t.Fatal(err)
					}
				case 18:
					node := catalog.Node{Name: "n0", Datacenter: "dc1", Address: rapid.SampledFrom([]string{"10.0.0.9", "10.0.0.8"}).Draw(t, "address")}
					if _, err := catalogState.Apply(catalogState.Applied()+1, &command.Register{Node: node}); err != nil {
						t.Fatal(err)
					}
					src.view.Snapshot = catalogState.Snapshot()
				case 19:
					src.view.Ready = rapid.Bool().Draw(t, "ready")
				default:
					query, udp := rapid.SampledFrom(queries).Draw(t, "query"), rapid.Bool().Draw(t, "udp")
					client := netip.MustParseAddr(rapid.SampledFrom([]string{"127.0.0.1", "10.0.0.5", "::ffff:10.0.0.5", "192.0.2.1"}).Draw(t, "client"))
					out := make([]byte, mdns.MaxMsgSize)
					n, fast := caches[udp].Answer(out, query, client)
					want := exchange(&dnstest.Writer{From: client, OverUDP: udp}, h, query)
					synctest.Wait() // for a refresh
					if fast && (!bytes.Equal(unrotated(inLower(out[:n])), unrotated(inLower(want))) || !bytes.Equal(questionIn(out), questionIn(query))) {
						t.Fatalf("cache says\n%s\nslow path\n%s", unpack(t, out[:n]), unpack(t, want))
					}
					if !bytes.Contains(want, []byte(fromUpstream)) {
						continue
					}
					if asked := unpack(t, want); !asked.RecursionDesired || !cfg.RecursorNetworks[0].Contains(client.Unmap()) {
						t.Fatalf("%s may not recurse, and gets\n%s", client, asked)
					} else if fast {
						forwarded[strings.ToLower(asked.Question[0].Name)]++
					}
				}
			}
		})
	})

	// Only the full number of cases reaches every kind of name.
	kinds := []string{"none.example.com.", "www.example.com.", "9.0.0.10.in-addr.arpa.", "hosted.service.consul.", "dangling.service.consul."}
	for _, name := range testsize.Pick(nil, kinds[:1], kinds) {
		if forwarded[name] == 0 {
			t.Errorf("the fast path never forwarded %s, only %v", name, forwarded)
		}
	}
}

// unrotated sorts the addresses of upstreamReply within a reply.
func unrotated(reply []byte) []byte {
	parts := bytes.Split(reply, []byte{0, 4, 192, 0, 2})[1:] // each begins with the last byte of an address
	var hosts []byte
	for _, p := range parts {
		hosts = append(hosts, p[0])
	}
	slices.Sort(hosts)
	for i, p := range parts {
		p[0] = hosts[i]
	}
	return reply
}

func drawOutsideQuery(t *rapid.T) []byte {
	name := rapid.SampledFrom([]string{
		"www.example.com.", "9.0.0.10.in-addr.arpa.", "none.example.com.", "near-512.example.com.", "over-1232.example.com.",
		"failing.example.com.", "consul.example.com.", "_dns.resolver.arpa.", ".",
		"hosted.service.consul.", "dangling.service.consul.",
	}).Draw(t, "name")
	packed := make([]byte, 255)
	end, err := mdns.PackDomainName(mixCase(name, rapid.Uint64().Draw(t, "case")), packed, 0, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	query := drawMessage(t, packed[:end])
	if rapid.IntRange(0, 3).Draw(t, "mostly with RD") < 3 {
		query[2] |= 1
	}
	return query
}

// cachedOutside returns a handler that has the answers to the queries from its recursor.
func cachedOutside(t testing.TB, queries ...[]byte) *dns.Handler {
	cfg := resolve.DefaultConfig()
	cfg.Recursors = []string{"192.0.2.53"}
	h := forwardingHandler(t, cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)))
	for _, query := range queries {
		dnstest.Exchange(h, query, true)
	}
	return h
}

func TestForwardedHitAllocatesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, name := range []string{"www.example.com.", "none.example.com.", "9.9.9.9.in-addr.arpa."} {
			query := withOptions(t, name, mdns.TypeA, usualOptions...)
			cache, out := cachedOutside(t, query).NewCacheDriver(true, 1), make([]byte, 1232)
			allocations := testing.AllocsPerRun(100, func() {
				if _, ok := cache.Answer(out, query, dnstest.Localhost); !ok {
					t.Fatalf("%s: not from the cache", name)
				}
			})
			if allocations > 0 {
				t.Errorf("%s: %v allocations", name, allocations)
			}
		}
	})
}

func BenchmarkForwardedHit(b *testing.B) {
	query := withOptions(b, "www.example.com.", mdns.TypeA)
	benchmarkQuery(b, cachedOutside(b, query), query)
}
