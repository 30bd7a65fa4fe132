package dnstest

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/resolve"
	"muster/metrics"
)

// FixedSource is a source whose view never changes.
type FixedSource resolve.View

// View implements [resolve.Source].
func (f FixedSource) View() resolve.View { return resolve.View(f) }

// SourceOf returns a source with the state's current snapshot.
func SourceOf(s *state.State) FixedSource { return FixedSource{Snapshot: s.Snapshot(), Ready: true} }

// NewDeps returns the required dependencies of a handler.
func NewDeps() dns.Deps { return dns.Deps{Metrics: metrics.New(metrics.Build{}).DNS} }

// NewHandler returns a handler with the default configuration and optional changes.
func NewHandler(t testing.TB, src resolve.Source, change func(*resolve.Config)) *dns.Handler {
	t.Helper()
	cfg := resolve.DefaultConfig()
	if change != nil {
		change(&cfg)
	}
	h, err := dns.NewHandler(cfg, src, NewDeps())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Recursors().Close)
	return h
}

// SOA returns the text of an SOA record with the default timers, at the state's index.
func SOA(origin, domain string, s *state.State) string {
	return fmt.Sprintf("%s SOA ns.%s hostmaster.%s %d 3600 600 86400 0", origin, domain, domain, s.Applied())
}

// World is the catalog that most tests use.
const World = `
node srv1 10.0.0.1
service srv1 consul port=8300
check srv1 serfHealth passing

node n1 10.0.0.11 lan_ipv6=2001:db8::11 meta.rack=r1 meta.rfc1035-note=free_text meta.a=b
node n2 10.0.0.12
node Big.Node.Example 10.0.0.13
node sick 10.0.0.14
check sick serfHealth critical
node tired 10.0.0.15
check tired load warning
node host-node outside.example.com

service n1 web id=web-1 addr=10.1.0.1 port=80 tags=blue,v1.green weights=10/2
service n2 web id=web-2 addr=10.1.0.2 port=80 tags=red weights=5/3 status=warning
service n2 web id=web-3 addr=10.1.0.3 port=80 tags=blue status=critical
service n1 Upper id=u1 port=9000
service n2 six addr=2001:db8::6 port=66
service n2 dual addr=10.2.0.1 lan_ipv4=10.2.0.9 lan_ipv6=2001:db8:2::1 port=1
service sick gone addr=10.3.0.1 port=1
service n1 down id=down-1 addr=10.3.0.2 status=critical tags=t
service n2 down id=down-2 addr=10.3.0.3 status=critical
service n2 down id=down-3 addr=10.3.0.4 status=maintenance
service tired slow addr=10.4.0.1 port=4 weights=9/2
service n1 alias addr=web.service.consul port=7
service n1 far addr=www.example.com port=8
service n1 loop-a addr=loop-b.service.consul
service n1 loop-b addr=loop-a.service.consul
service n1 self addr=self.service.consul port=3
service n1 mixed id=m1 addr=www.example.com
service n2 mixed id=m2 addr=10.5.0.1
service n1 mixed6 id=m3 addr=www.example.com
service n2 mixed6 id=m4 addr=2001:db8::55
service n1 heavy id=h1 addr=10.5.1.1 weights=5/1
service n2 heavy id=h2 addr=10.5.1.1 weights=0/0
service n2 heavy id=h3 addr=10.5.1.2 weights=0/0
service n1 deadend addr=nothing.service.consul port=5
service n1 node addr=10.6.0.1
service n1 same id=s1 addr=10.7.0.1 port=1
service n2 same id=s2 addr=10.7.0.1 port=2
service n2 same id=s3 addr=10.7.0.1 port=2
service n1 txt id=t1 addr=10.8.0.1 meta.version=1 meta.secret=x
service n2 txt id=t2 addr=10.8.0.2 meta.version=1 meta.public-a=y
service n1 _under addr=10.9.0.1
`

// Remote returns datacenters whose views come from a function. nearest lists those that follow dc1 by distance.
func Remote(view func(dc string) (resolve.View, bool), nearest ...string) resolve.Datacenters {
	return &remote{view: view, nearest: nearest, list: new(resolve.Standings)}
}

type remote struct {
	view    func(dc string) (resolve.View, bool)
	nearest []string

	mu   sync.Mutex
	list *resolve.Standings
}

func (r *remote) DNSView(dc string) (resolve.View, bool) { return r.view(dc) }

func (r *remote) Standings() *resolve.Standings {
	var few [8]resolve.Standing // a cache hit calls this, and must not allocate
	others := few[:0]
	for _, dc := range r.nearest {
		v, _ := r.view(dc)
		s := resolve.Standing{Name: dc, Missing: !v.Ready}
		if v.Stopped {
			s.Status = catalog.FailoverStopped
		} else if v.Age > failoverMaxAge {
			s.Status = catalog.FailoverLost
		}
		others = append(others, s)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(others, r.list.Others) {
		r.list = &resolve.Standings{Others: append([]resolve.Standing(nil), others...)}
	}
	return r.list
}

var failoverMaxAge = resolve.DefaultConfig().FailoverMaxAge

// LiveSource is a source that follows a state.
type LiveSource struct{ *state.State }

// View implements [resolve.Source].
func (s LiveSource) View() resolve.View {
	return resolve.View{Snapshot: s.Snapshot(), Ready: true, Node: "n0"}
}

// PackQuery packs a query. A size above 0 adds an OPT record.
func PackQuery(t testing.TB, name string, qtype, size uint16) []byte {
	m := new(mdns.Msg)
	m.SetQuestion(name, qtype)
	if size > 0 {
		m.SetEdns0(size, false)
	}
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

// Localhost is the address of most test clients.
var Localhost = netip.MustParseAddr("127.0.0.1")

// PackQueryWith packs a query such as "web.service.consul. A" with optional changes.
func PackQueryWith(t testing.TB, ask string, change func(*mdns.Msg)) []byte {
	t.Helper()
	m := new(mdns.Msg)
	Question(t, m, ask)
	if change != nil {
		change(m)
	}
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

// ForSlowPath gives a query an rcode, which the slow path ignores and the fast path does not accept.
func ForSlowPath(m *mdns.Msg) { m.Rcode = mdns.RcodeFormatError }

// WithNSID adds the NSID option.
func WithNSID(m *mdns.Msg) {
	o := m.SetEdns0(4096, false).IsEdns0()
	o.Option = append(o.Option, &mdns.EDNS0_NSID{Code: mdns.EDNS0NSID})
}

// Apply applies commands to a state.
func Apply(t *testing.T, s *state.State, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		if _, err := s.Apply(s.Applied()+1, c); err != nil {
			t.Fatal(err)
		}
	}
}

// SmallWorld is a small catalog for tests that change it.
const SmallWorld = `
node n1 10.0.0.1 meta.a=1
node n2 10.0.0.2
service n1 web id=w1 addr=10.1.0.1 port=80
service n2 db id=d1 addr=10.2.0.1 port=1
service n1 far id=f1 addr=web.service.consul
service n1 plain id=p1 port=9
service n2 down id=x1 status=critical
`

// LargeCatalogOf returns a catalog with a dual-stack service sN for each size N, on a node with a long meta value.
func LargeCatalogOf(t testing.TB, sizes ...int) *state.State {
	var text strings.Builder
	text.WriteString("node n 10.0.0.1 meta.long=" + strings.Repeat("x", 700) + "\n")
	for _, n := range sizes {
		for i := range n {
			fmt.Fprintf(&text, "service n s%d id=s%d-%d port=%d addr=10.1.%d.%d lan_ipv6=2001:db8::%x\n", n, n, i, i+1, i/250, i%250+1, i+1)
		}
	}
	return Catalog(t, text.String())
}

// PublicClient is an address outside the default trusted networks. It is for in-memory clients only.
const PublicClient = "203.0.113.9"

// WithRecursors returns a configuration change that sets the recursors.
func WithRecursors(addrs ...string) func(*resolve.Config) {
	return func(c *resolve.Config) {
		c.Recursors = addrs
		c.RecursorTimeout = 10 * time.Second
	}
}

// DeadAddr returns a loopback address that refuses queries. A socket that is connected to itself keeps the UDP port, so
// that no other test can get it.
func DeadAddr(t *testing.T) string {
	t.Helper()
	l, pc := Listen(t)
	_, _ = l.Close(), pc.Close()
	addr := pc.LocalAddr().(*net.UDPAddr)
	holder, err := net.DialUDP("udp", addr, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = holder.Close() })
	return addr.String()
}

// PreparedID returns the ID of a test's prepared query.
func PreparedID(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

// AddPreparedQueries adds queries to a state.
func AddPreparedQueries(t *testing.T, s *state.State, queries ...catalog.PreparedQuery) {
	t.Helper()
	for _, q := range queries {
		if q.ID == "" {
			q.ID = PreparedID(int(s.Applied()))
		}
		if _, err := s.Apply(s.Applied()+1, &command.SetPreparedQuery{Query: q}); err != nil {
			t.Fatal(err)
		}
	}
}

// QueryFor returns a prepared query for a service.
func QueryFor(service string) catalog.ServiceQuery { return catalog.ServiceQuery{Service: service} }

// ReadToken returns the permissions of a token. Each word is RESOURCE:NAME, and a trailing '*' marks a prefix.
func ReadToken(t testing.TB, words string) *resolve.Access {
	t.Helper()
	var text strings.Builder
	for word := range strings.FieldsSeq(words) {
		resource, name, _ := strings.Cut(word, ":")
		if prefix, is := strings.CutSuffix(name, "*"); is {
			resource, name = resource+"_prefix", prefix
		}
		text.WriteString(resource + ` "` + name + `" { policy = "read" }` + "\n")
	}
	rules, err := acl.ParseRules(text.String())
	if err != nil {
		t.Fatal(err)
	}
	return resolve.NewAccess(acl.Caller{AccessorID: "a1", Authorizer: acl.Compile(acl.Deny, rules)}, nil)
}

// ACLWorld has rows that the token of TestAccess may read, and some that it may not: db, and everything on the node
// vault.
const ACLWorld = `
node n1 10.0.0.11
node vault 10.0.0.12
node a.rack 10.0.0.13
node b.cage 10.0.0.14
service n1 consul id=c port=8300
service vault consul id=c port=8300
service n1 web id=w1 addr=10.1.0.1 port=80 tags=blue
service vault web id=w2 addr=10.1.0.2 port=80 tags=green
service vault safe id=s1 addr=10.1.0.3 port=80
service n1 db id=d1 addr=10.2.0.1 port=80
service n1 sick id=k1 addr=10.1.0.4 status=critical
service n1 far id=f1 addr=db.service.consul
`
