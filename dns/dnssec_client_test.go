package dns_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// signingServer implements dns.Servers with one handler.
type signingServer struct {
	*dns.Handler
	keys  *dnssec.Keys
	gone  atomic.Bool
	asked atomic.Int32
}

func newSigningServer(t *testing.T, rows *state.State, change func(*resolve.Config)) *signingServer {
	s := &signingServer{keys: newSigning(t)}
	s.Handler = dnstest.NewHandler(t, &signedView{rows, s.keys}, change)
	return s
}

func (s *signingServer) Sign(ctx context.Context, request []byte, _ uint64) ([]byte, error) {
	s.asked.Add(1)
	if s.gone.Load() {
		_ = wait.Sleep(ctx, 5*time.Second)
		return nil, errors.New("timeout")
	}
	return s.SignFor(request)
}

func (s *signingServer) Query(_ context.Context, query []byte) ([]byte, error) {
	if s.gone.Load() {
		return nil, errors.New("no server")
	}
	return dnstest.Exchange(s.Handler, query, false), nil
}

// signingClient is a client agent of a signingServer.
type signingClient struct {
	*dns.Handler
	t    *testing.T
	keys *dnssec.Keys
	stop func()
}

func (s *signingServer) client(t *testing.T, rows *state.State, file string, change func(*resolve.Config)) *signingClient {
	cfg, deps := resolve.DefaultConfig(), dnstest.NewDeps()
	if change != nil {
		change(&cfg)
	}
	deps.Servers, deps.SignatureFile = s, file
	h, err := dns.NewHandler(cfg, &signedView{rows, s.keys}, deps)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	work.Go(func() { h.KeepSignatures(ctx) })
	c := &signingClient{h, t, s.keys, func() { cancel(); work.Wait() }}
	t.Cleanup(c.stop)
	synctest.Wait()
	return c
}

func (c *signingClient) exchange(query []byte) *mdns.Msg {
	c.t.Helper()
	m := new(mdns.Msg)
	if err := m.Unpack(dnstest.Exchange(c.Handler, query, false)); err != nil {
		c.t.Fatal(err)
	}
	return m
}

// ask sends "NAME TYPE" with DO. It returns the sorted data of the answer and the rcode, followed by "valid", or by
// "unsigned" if the reply says so. The records must be those of a query without DO.
func (c *signingClient) ask(question string) string {
	c.t.Helper()
	name, text, _ := strings.Cut(question, " ")
	qtype := mdns.StringToType[text]
	says := func(m *mdns.Msg) string {
		var out []string
		for _, rr := range m.Answer {
			if rr.Header().Rrtype != mdns.TypeRRSIG {
				out = append(out, strings.TrimPrefix(rr.String(), rr.Header().String()))
			}
		}
		slices.Sort(out)
		return strings.Join(append(out, mdns.RcodeToString[m.Rcode]), ", ")
	}
	m := c.exchange(signedQuery(c.t, name, qtype))
	if plain := says(c.exchange(dnstest.PackQuery(c.t, name, qtype, 1232))); plain != says(m) {
		c.t.Errorf("%s: %s with DO, and %s without", question, says(m), plain)
	}
	if _, err := validated(m, c.keys, name, qtype); err == nil {
		return says(m) + " valid"
	}
	for _, o := range m.IsEdns0().Option {
		if e, ok := o.(*mdns.EDNS0_EDE); ok && e.InfoCode == mdns.ExtendedErrorCodeRRSIGsMissing {
			return says(m) + " unsigned"
		}
	}
	return says(m) + " invalid"
}

func (c *signingClient) want(question, want string) {
	c.t.Helper()
	if got := c.ask(question); got != want {
		c.t.Errorf("%s: %s, want %s", question, got, want)
	}
}

func deregister(t *testing.T, rows *state.State, node, service string) {
	t.Helper()
	if _, err := rows.Apply(rows.Applied()+1, &command.Deregister{Node: node, ServiceID: service}); err != nil {
		t.Fatal(err)
	}
}

// A client agent has valid signatures for every form of name. It keeps them through the loss of all servers and a
// restart.
func TestSignaturesFromServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows, file := dnstest.Catalog(t, signedCatalog), filepath.Join(t.TempDir(), "signatures")
		server := newSigningServer(t, rows, signedConfig)
		askAll := func(c *signingClient, when string) {
			for _, a := range signedAnswers {
				got, err := validated(c.exchange(signedQuery(t, a.name, a.qtype)), server.keys, a.name, a.qtype)
				if err != nil || got != a.want {
					t.Errorf("%s %s %s: %s, %v; want %s", a.name, mdns.Type(a.qtype), when, got, err, a.want)
				}
			}
			if refused := c.NotConfirmed(); len(refused) > 0 {
				t.Errorf("%s: not confirmed: %q", when, refused)
			}
		}
		first := server.client(t, rows, file, signedConfig)
		askAll(first, "with a server")
		first.stop()
		server.gone.Store(true)
		before := server.asked.Load()
		askAll(server.client(t, rows, file, signedConfig), "after a restart without a server")
		if n := server.asked.Load() - before; n > 0 {
			t.Errorf("%d requests for signatures that were saved", n)
		}
	})
}

func TestAnswersWithoutAServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := dnstest.Catalog(t, signedCatalog)
		server := newSigningServer(t, rows, nil)
		c := server.client(t, rows, "", nil)
		c.want("web.service.consul. A", "10.0.1.1, 10.0.1.2, NOERROR valid")
		server.gone.Store(true)
		c.want("n1.node.consul. A", "10.0.0.1, NOERROR unsigned")
		began := time.Now()
		c.want("other.service.consul. A", "NXDOMAIN unsigned")
		c.want("web.service.consul. A", "10.0.1.1, 10.0.1.2, NOERROR valid")
		if got := c.ask("consul. DNSKEY"); !strings.HasSuffix(got, " valid") {
			t.Errorf("the keys were not signed in advance: %s", got)
		}
		deregister(t, rows, "n1", "web")
		c.want("web.service.consul. A", "10.0.1.2, NOERROR unsigned")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("queries waited %v for a server that is known to be gone", waited)
		}
		server.gone.Store(false)
		time.Sleep(10 * time.Second)
		c.want("web.service.consul. A", "10.0.1.2, NOERROR valid")
		c.want("third.service.consul. A", "NXDOMAIN valid")
	})
}

func TestSignaturesAreRenewedInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := dnstest.Catalog(t, signedCatalog)
		server := newSigningServer(t, rows, nil)
		c := server.client(t, rows, "", nil)
		c.want("n1.node.consul. A", "10.0.0.1, NOERROR valid")
		time.Sleep(dnssec.Validity * 3 / 4)
		c.want("n1.node.consul. A", "10.0.0.1, NOERROR valid")
		synctest.Wait()
		server.gone.Store(true)
		time.Sleep(dnssec.Validity / 2)
		c.want("n1.node.consul. A", "10.0.0.1, NOERROR valid")
	})
}

func TestSignedAnswersStayCachedThroughALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := dnstest.Catalog(t, signedCatalog)
		server := newSigningServer(t, rows, nil)
		c := server.client(t, rows, "", nil)
		cache, out, query := c.NewCacheDriver(true, 1), make([]byte, 1232), signedQuery(t, "web.service.consul.", mdns.TypeA)
		expiry := func() uint32 {
			n, ok := cache.Answer(out, query, dnstest.Localhost)
			if !ok {
				t.Fatal("not from the cache")
			}
			return unpack(t, out[:n]).Answer[0].(*mdns.RRSIG).Expiration
		}
		c.exchange(query)
		first := expiry()
		time.Sleep(dnssec.Validity * 3 / 4)
		server.gone.Store(true)
		if expiry() != first {
			t.Error("the signature changed without a server")
		}
		time.Sleep(time.Minute)
		server.gone.Store(false)
		time.Sleep(time.Minute)
		if expiry() <= first {
			t.Error("the signature is not renewed")
		}
	})
}

func TestDamagedSignatureFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows, file := dnstest.Catalog(t, signedCatalog), filepath.Join(t.TempDir(), "signatures")
		if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
		newSigningServer(t, rows, nil).client(t, rows, file, nil).want("n1.node.consul. A", "10.0.0.1, NOERROR valid")
		if _, err := os.Stat(file + atomicfile.DamagedSuffix); err != nil {
			t.Error(err)
		}
	})
}

const settingsCatalog = `
	node n1 10.0.0.1 locality=eu/a
	node n2 10.0.0.2 locality=eu/b
	service n1 web port=80 meta.version=1 meta.owner=me
	service n2 web port=80
	service n1 db port=5432
	service n2 db port=5432 status=warning
	service n1 weak port=1 status=warning
	service n1 hosts port=1 addr=a.example.com status=warning
	service n2 hosts port=1 addr=b.example.com
`

// The agent that is asked decides the records. The server has default settings, and two static records.
func TestClientSettingsHoldWithSignatures(t *testing.T) {
	onlyPassing := func(c *resolve.Config) { c.OnlyPassing = true }
	records := func(texts ...string) func(*resolve.Config) { return func(c *resolve.Config) { c.Records = texts } }
	for _, tt := range []struct {
		client         func(*resolve.Config)
		question, want string
	}{
		{onlyPassing, "db.service.consul. A", "10.0.0.1, NOERROR valid"},
		{onlyPassing, "db.service.consul. SRV", "1 1 5432 n1.node.dc1.consul., NOERROR valid"},
		{onlyPassing, "weak.service.consul. A", "NXDOMAIN valid"},
		{onlyPassing, "hosts.service.consul. A", "b.example.com., NOERROR valid"},
		{func(c *resolve.Config) { c.PreferLocal, c.Locality = true, catalog.Locality{Region: "eu", Zone: "b"} }, "web.service.consul. A", "10.0.0.2, NOERROR valid"},
		{func(c *resolve.Config) { c.ServiceTTL = map[string]time.Duration{"*": time.Minute} }, "web.service.consul. A", "10.0.0.1, 10.0.0.2, NOERROR valid"},
		{func(c *resolve.Config) { c.SOA.MinTTL = 30 }, "none.service.consul. A", "NXDOMAIN valid"},
		{func(c *resolve.Config) { c.ServiceMetaTXT = []string{"version"} }, "web.service.consul. TXT", `"version=1", NOERROR valid`},
		{func(c *resolve.Config) { c.ServiceMetaTXT = []string{"version"} }, `web\.n1._web._tcp.consul. TXT`, `"version=1", NOERROR valid`},
		{nil, `web\.n1._web._tcp.consul. TXT`, `"", NOERROR valid`},
		{records("two A 192.0.2.2", "two A 192.0.2.1"), "two.consul. A", "192.0.2.1, 192.0.2.2, NOERROR valid"},
		{records("own A 192.0.2.3"), "own.consul. A", "192.0.2.3, NOERROR unsigned"},
		{records("two A 192.0.2.1"), "two.consul. A", "192.0.2.1, NOERROR unsigned"},
		{records("web.service A 192.0.2.4"), "web.service.consul. A", "192.0.2.4, NOERROR unsigned"},
		{records("web.service TXT x"), "web.service.consul. A", "NOERROR unsigned"},
		{records(), "two.consul. A", "NXDOMAIN unsigned"},
		{func(c *resolve.Config) { c.AltDomain = "other" }, "n1.node.other. A", "10.0.0.1, NOERROR unsigned"},
	} {
		synctest.Test(t, func(t *testing.T) {
			rows := dnstest.Catalog(t, settingsCatalog)
			c := newSigningServer(t, rows, records("two A 192.0.2.1", "two A 192.0.2.2")).client(t, rows, "", tt.client)
			c.want(tt.question, tt.want)
			if listed := slices.Contains(c.NotConfirmed(), tt.question); listed != strings.HasSuffix(tt.want, "unsigned") {
				t.Errorf("%s: not confirmed are %q", tt.question, c.NotConfirmed())
			}
		})
	}
}

func TestOwnRecordsAreReportedBeforeAnybodyAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := dnstest.Catalog(t, settingsCatalog)
		own := func(c *resolve.Config) { c.Records = []string{"own A 192.0.2.3"} }
		server := newSigningServer(t, rows, nil)
		c := server.client(t, rows, "", own)
		time.Sleep(time.Hour)
		if got := fmt.Sprint(c.NotConfirmed()); got != "[own.consul. A]" {
			t.Errorf("not confirmed: %s", got)
		}
		cfg := resolve.DefaultConfig()
		own(&cfg)
		if err := server.Reload(cfg); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if got := c.NotConfirmed(); len(got) > 0 {
			t.Errorf("not confirmed after the server has got the record: %s", got)
		}
	})
}

// The client's catalog differs from the server's, as if it were forged.
func TestServerSignsOnlyWhatItsCatalogHas(t *testing.T) {
	for _, tt := range []struct{ clientHas, question, want string }{
		{"service n1 web port=80 addr=192.0.2.66", "web.service.consul. A", "192.0.2.66, NOERROR unsigned"},
		{"service n1 web port=81", "web.service.consul. SRV", "1 1 81 n1.node.dc1.consul., NOERROR unsigned"},
		{"service n1 web port=80 addr=evil.example.com", "web.service.consul. A", "evil.example.com., NOERROR unsigned"},
		{"service n1 dead port=1", "dead.service.consul. A", "10.0.0.1, NOERROR unsigned"},
		{"service n1 new port=1", "new.service.consul. A", "10.0.0.1, NOERROR unsigned"},
		{"service n1 web port=80 addr=2001:db8::1", "web.service.consul. A", "NOERROR unsigned"},
		{"", "web.service.consul. A", "NXDOMAIN unsigned"},
		{"", "none.web.service.consul. A", "NXDOMAIN unsigned"}, // its proof would deny web.service
		{"", "n2.node.consul. A", "NXDOMAIN unsigned"},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := newSigningServer(t, dnstest.Catalog(t, settingsCatalog+"service n1 dead port=1 status=critical"), nil)
			server.client(t, dnstest.Catalog(t, "node n1 10.0.0.1\n"+tt.clientHas), "", nil).want(tt.question, tt.want)
		})
	}
}

// A client that learns of a change before the server does still answers with a signature.
func TestSigningWaitsForTheCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		theirs, own := dnstest.Catalog(t, settingsCatalog), dnstest.Catalog(t, settingsCatalog)
		c := newSigningServer(t, theirs, nil).client(t, own, "", nil)
		deregister(t, own, "n1", "db")
		deregister(t, own, "n2", "db")
		time.AfterFunc(100*time.Millisecond, func() { deregister(t, theirs, "n1", "db"); deregister(t, theirs, "n2", "db") })
		c.want("db.service.consul. A", "NXDOMAIN valid")
	})
}

// A limit of 1 spreads the load over the instances, also through resolvers that always set DO.
func TestSignedAnswersWithALimitOfOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := dnstest.Catalog(t, settingsCatalog)
		server := newSigningServer(t, rows, nil)
		c := server.client(t, rows, "", func(c *resolve.Config) { c.ARecordLimit = 1 })
		query, seen := signedQuery(t, "web.service.consul.", mdns.TypeA), map[string]bool{}
		for range 100 {
			m := c.exchange(query)
			if says, err := validated(m, c.keys, "web.service.consul.", mdns.TypeA); err != nil || says != "A NOERROR" {
				t.Fatalf("%s, %v", says, err)
			}
			seen[m.Answer[1].(*mdns.A).A.String()] = true
		}
		cache, out, cached := c.NewCacheDriver(true, 1), make([]byte, 1232), map[string]bool{}
		for range 100 {
			n, ok := cache.Answer(out, query, dnstest.Localhost)
			if !ok {
				t.Fatal("not from the cache")
			}
			m := unpack(t, out[:n])
			if says, err := validated(m, c.keys, "web.service.consul.", mdns.TypeA); err != nil || says != "A NOERROR" {
				t.Fatalf("from the cache: %s, %v", says, err)
			}
			cached[m.Answer[1].(*mdns.A).A.String()] = true
		}
		if len(seen) != 2 || len(cached) != 2 {
			t.Errorf("addresses %v, and from the cache %v", seen, cached)
		}
	})
}

// unbound rejects an RRset that has more than 64 KiB without compression.
func TestLargeSignedSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := catalogOf(t, 1, 2500)
		c := newSigningServer(t, rows, nil).client(t, rows, "", nil)
		for _, qtype := range []uint16{mdns.TypeSRV, mdns.TypeA} {
			m := c.exchange(signedQuery(t, "s0.service.consul.", qtype))
			err := errors.New("no signature")
			if sig, ok := m.Answer[0].(*mdns.RRSIG); ok {
				err = sig.Verify(c.keys.Records("consul.")[0].(*mdns.DNSKEY), m.Answer[1:])
			}
			if size := m.Len(); err != nil || size > mdns.MaxMsgSize || size < 60_000 {
				t.Errorf("%s: %d octets without compression: %v", mdns.Type(qtype), size, err)
			}
		}
	})
}

// Signed addresses are ordered by priority and shuffled within it, on both paths.
func TestOrderOfSignedAddresses(t *testing.T) {
	h := dnstest.NewHandler(t, &signedView{dnstest.Catalog(t, `
		node n1 10.0.0.1
		service n1 web id=a addr=10.0.1.1 priority=1
		service n1 web id=b addr=10.0.1.2 priority=1
		service n1 web id=c addr=10.0.1.3 priority=2
	`), newSigning(t)}, nil)
	query, cache, out := signedQuery(t, "web.service.consul.", mdns.TypeA), h.NewCacheDriver(true, 1), make([]byte, 1232)
	dnstest.Exchange(h, query, true)
	for way, exchange := range map[string]func() []byte{
		"slow path": func() []byte { return dnstest.Exchange(h, query, true) },
		"cache":     func() []byte { n, _ := cache.Answer(out, query, dnstest.Localhost); return out[:n] },
	} {
		var firsts []string
		for range 100 {
			m := new(mdns.Msg)
			if err := m.Unpack(exchange()); err != nil {
				t.Fatal(err)
			}
			firsts = append(firsts, m.Answer[1].(*mdns.A).A.String())
		}
		slices.Sort(firsts)
		if got := fmt.Sprint(slices.Compact(firsts)); got != "[10.0.1.1 10.0.1.2]" {
			t.Errorf("%s: the first addresses are %s", way, got)
		}
	}
}
