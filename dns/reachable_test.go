package dns_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// nodeList implements resolve.NodeSet.
type nodeList []string

func (l *nodeList) Has(node string) bool { return slices.Contains(*l, node) }

func preferReachable(c *resolve.Config) { c.PreferReachable = true }

// signedAddresses counts the addresses in the answer for web, which must have a valid signature.
func signedAddresses(t *testing.T, keys *dnssec.Keys, reply []byte) int {
	t.Helper()

	m := unpack(t, reply)
	if _, err := validated(m, keys, "web.service.consul.", mdns.TypeA); err != nil {
		t.Fatalf("%v: %v", err, m)
	}
	return len(m.Answer) - 1
}

func TestSignedAnswersWithHostsOutOfReach(t *testing.T) {
	for _, tc := range []struct {
		name                   string
		atServer, atClient     resolve.NodeSet
		serverGone             bool
		signed, withoutSigning int
	}{
		{name: "only the server misses a host", atServer: &nodeList{"Web1"}, signed: 2, withoutSigning: 2},
		{name: "both miss another host", atServer: &nodeList{"Web1"}, atClient: &nodeList{"n1"}, signed: 1, withoutSigning: 1},
		{name: "no server signs the shorter answer", atClient: &nodeList{"Web1"}, serverGone: true, signed: 2, withoutSigning: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rows := dnstest.Catalog(t, signedCatalog)
				server := &signingServer{keys: newSigning(t)}
				newSource := func() *agentSource {
					src := newAgentSource(rows)
					src.signing = server.keys
					return src
				}

				atServer := newSource()
				atServer.outOfReach = tc.atServer
				server.Handler = dnstest.NewHandler(t, atServer, preferReachable)

				cfg := resolve.DefaultConfig()
				preferReachable(&cfg)
				deps := dnstest.NewDeps()
				deps.Servers = server
				atClient := newSource()
				client, err := dns.NewHandler(cfg, atClient, deps)
				if err != nil {
					t.Fatal(err)
				}

				query := signedQuery(t, "web.service.consul.", mdns.TypeA)
				signedAddresses(t, server.keys, dnstest.Exchange(client, query, false))

				atClient.outOfReach = tc.atClient
				server.gone.Store(tc.serverGone)
				if got := signedAddresses(t, server.keys, dnstest.Exchange(client, query, false)); got != tc.signed {
					t.Errorf("the slow path has %d addresses, want %d", got, tc.signed)
				}

				out := make([]byte, 1232)
				n, cached := client.NewCacheDriver(true, 1).Answer(out, query, dnstest.Localhost)
				if !cached || signedAddresses(t, server.keys, out[:n]) != tc.signed {
					t.Errorf("the cache must answer with %d addresses too; it has answered: %t", tc.signed, cached)
				}

				plain := dnstest.Exchange(client, dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 1232), false)
				if got := len(unpack(t, plain).Answer); got != tc.withoutSigning {
					t.Errorf("a query without DO gets %d addresses, want %d", got, tc.withoutSigning)
				}
			})
		})
	}
}

// The client has never signed the whole answer for a caller. A first broken link hides a host, and a second the servers.
func TestAClientKeepsTheSignatureOfTheWholeAnswerAtHand(t *testing.T) {
	for _, tc := range []struct {
		name       string
		serverGone bool
		feedAge    time.Duration
	}{
		{"the request for a signature fails", true, 0},
		{"the feed is silent, so the query does not wait for a server", false, 2 * time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rows := dnstest.Catalog(t, signedCatalog)
				server := &signingServer{keys: newSigning(t)}
				atServer := newAgentSource(rows)
				atServer.signing = server.keys
				server.Handler = dnstest.NewHandler(t, atServer, preferReachable)

				cfg := resolve.DefaultConfig()
				preferReachable(&cfg)
				deps := dnstest.NewDeps()
				deps.Servers = server
				atClient := newAgentSource(rows)
				atClient.signing = server.keys
				atClient.outOfReach = &nodeList{"Web1"}
				client, err := dns.NewHandler(cfg, atClient, deps)
				if err != nil {
					t.Fatal(err)
				}
				go client.KeepSignatures(t.Context())

				query := signedQuery(t, "web.service.consul.", mdns.TypeA)
				if got := signedAddresses(t, server.keys, dnstest.Exchange(client, query, false)); got != 1 {
					t.Errorf("with a server, the answer has %d addresses, want 1", got)
				}
				synctest.Wait()

				atClient.outOfReach = &nodeList{"n1"}
				atClient.age = tc.feedAge
				server.gone.Store(tc.serverGone)
				if got := signedAddresses(t, server.keys, dnstest.Exchange(client, query, false)); got != 2 {
					t.Errorf("without a server, the answer has %d addresses, want both", got)
				}
			})
		})
	}
}

func TestHitWithHostsOutOfReachAllocatesNothing(t *testing.T) {
	src := newAgentSource(dnstest.Catalog(t, signedCatalog))
	src.outOfReach = &nodeList{"Web1"}
	cache := dnstest.NewHandler(t, src, preferReachable).NewCacheDriver(true, 1)

	query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 1232)
	out := make([]byte, 1232)
	size := 0
	allocations := testing.AllocsPerRun(100, func() { size, _ = cache.Answer(out, query, dnstest.Localhost) })

	if got := len(unpack(t, out[:size]).Answer); got != 1 || allocations > 0 {
		t.Errorf("%d addresses with %v allocations, want one without any", got, allocations)
	}
}
