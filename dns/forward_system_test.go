package dns_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/metrics"
)

const (
	hostServer     = "192.0.2.53:53"
	withHostServer = "nameserver 192.0.2.53\n"
)

var neighbour = netip.MustParseAddr("10.0.0.7")

// hostedAgent is an agent without recursors. Its service db is at a host name, whose first label selects the reply of
// every server that the agent asks.
type hostedAgent struct {
	*agent
	t *testing.T

	mu    sync.Mutex
	asked []string // "SERVER NAME"
}

func newHostedAgent(t *testing.T, target, resolvConf string, change func(*resolve.Config)) *hostedAgent {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(path, []byte(resolvConf), 0o600); err != nil {
		t.Fatal(err)
	}

	cfg := resolve.DefaultConfig()
	if change != nil {
		change(&cfg)
	}

	a := &hostedAgent{t: t}
	reg := metrics.New(metrics.Build{})
	rows := dnstest.Catalog(t, "node n1 10.0.0.1\nservice n1 db port=5432 addr="+target)
	h, err := dns.NewHandler(cfg, dnstest.SourceOf(rows), dns.Deps{Metrics: reg.DNS, Dial: a.dial, ResolvConf: path})
	if err != nil {
		t.Fatal(err)
	}
	h.Recursors().Start([]netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:53")})
	t.Cleanup(h.Recursors().Close)

	a.agent = &agent{meteredCache: &meteredCache{t, h.NewCacheDriver(true, 1), reg}, Handler: h, out: make([]byte, mdns.MaxMsgSize)}
	return a
}

func (a *hostedAgent) dial(_ context.Context, _, server string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		defer theirs.Close()

		buf := make([]byte, 512)
		for {
			query := new(mdns.Msg)
			if n, err := theirs.Read(buf); err != nil || query.Unpack(buf[:n]) != nil {
				return
			}

			a.mu.Lock()
			a.asked = append(a.asked, server+" "+query.Question[0].Name)
			a.mu.Unlock()

			go a.reply(theirs, query)
		}
	}()
	return ours, nil
}

func (a *hostedAgent) reply(conn net.Conn, query *mdns.Msg) {
	name := query.Question[0].Name
	m := new(mdns.Msg).SetReply(query)

	addresses := []string{"192.0.2.7"}
	switch label, _, _ := strings.Cut(name, "."); label {
	case "slow":
		time.Sleep(time.Second)
	case "silent", "localhost", "":
		return
	case "own":
		addresses = []string{"127.0.1.1"}
	case "both":
		addresses = append(addresses, "127.0.1.1")
	case "unknown":
		m.Rcode = mdns.RcodeNameError
		addresses = nil
	case "failing":
		m.Rcode = mdns.RcodeServerFailure
		addresses = nil
	}

	for _, address := range addresses {
		m.Answer = append(m.Answer, rr(a.t, name+" 300 A "+address))
	}
	packed, _ := m.Pack()
	_, _ = conn.Write(packed)
}

// questions returns what the servers have been asked since the last call, each once.
func (a *hostedAgent) questions() string {
	a.mu.Lock()
	defer a.mu.Unlock()

	asked := slices.Compact(slices.Sorted(slices.Values(a.asked)))
	a.asked = nil
	return strings.Join(asked, ", ")
}

// lookUp returns the rcode of a reply, "alias" if it has one, and its addresses.
func (a *hostedAgent) lookUp(ask string, client netip.Addr) string {
	reply, _ := a.serve(recursiveQuery(a.t, ask), client)
	m := unpack(a.t, reply)

	text := mdns.RcodeToString[m.Rcode]
	if len(m.Answer) > 0 && m.Answer[0].Header().Rrtype == mdns.TypeCNAME {
		text += " alias"
	}
	return strings.TrimSpace(text + " " + dnstest.AnswerIPs(m))
}

const (
	askDB     = "db.service.consul. A"
	bareAlias = "NOERROR alias"
	resolved  = "NOERROR alias 192.0.2.7"
)

func TestAliasWithoutRecursors(t *testing.T) {
	for _, tc := range []struct {
		name, target  string
		local, remote string
	}{
		{"the host knows the name", "db.example", resolved, resolved},
		{"the caller may know a name that the host does not", "unknown.example", bareAlias, bareAlias},
		{"the host's server fails", "failing.example", bareAlias, bareAlias},
		{"it is silent", "silent.example", bareAlias, bareAlias},
		{"the host's own name", "own.example", "NOERROR alias 127.0.1.1", bareAlias},
		{"with a real address too", "both.example", "NOERROR alias 127.0.1.1 192.0.2.7", resolved},
		{"localhost", "localhost", "NOERROR alias 127.0.0.1", bareAlias},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newHostedAgent(t, tc.target, withHostServer, nil)

				for round := range 3 { // first on the slow path, and then from the caches
					if got := a.lookUp(askDB, dnstest.Localhost); got != tc.local {
						t.Errorf("round %d: a caller on loopback gets %q, want %q", round, got, tc.local)
					}
					if got := a.lookUp(askDB, neighbour); got != tc.remote {
						t.Errorf("round %d: another host gets %q, want %q", round, got, tc.remote)
					}
				}
			})
		})
	}
}

func TestTheHostsServersGetOnlyTargetsOfAliases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newHostedAgent(t, "db.example", withHostServer, nil)

		a.lookUp("db.service.consul. SRV", dnstest.Localhost)
		a.lookUp("other.example. A", dnstest.Localhost)
		a.lookUp(askDB, netip.MustParseAddr(dnstest.PublicClient))
		a.serve(dnstest.PackQueryWith(t, askDB, func(m *mdns.Msg) { m.RecursionDesired = false }), dnstest.Localhost)
		if asked := a.questions(); asked != "" {
			t.Errorf("the agent has asked for %s", asked)
		}

		reply, _ := a.serve(recursiveQuery(t, askDB), dnstest.Localhost)
		if m := unpack(t, reply); len(m.Answer) != 2 || m.RecursionAvailable {
			t.Errorf("want the alias and its address, without RA:\n%s", m)
		}

		if got := a.lookUp("db.example. A", dnstest.Localhost); got != "REFUSED" {
			t.Errorf("the cached target itself gets %q", got)
		}
		if got := a.lookUp(askDB, netip.MustParseAddr(dnstest.PublicClient)); got != bareAlias {
			t.Errorf("a stranger gets %q from the cache", got)
		}
	})
}

func TestWhoResolvesAnAlias(t *testing.T) {
	domain := func(name string) func(*resolve.Config) {
		return func(c *resolve.Config) { c.RecursorDomains = map[string][]string{name: {"192.0.2.1"}} }
	}

	for _, tc := range []struct {
		name, resolvConf string
		change           func(*resolve.Config)
		want             string // the server
	}{
		{"recursors", withHostServer, dnstest.WithRecursors("192.0.2.1"), "192.0.2.1:53"},
		{"the recursor of its domain", withHostServer, domain("example"), "192.0.2.1:53"},
		{"only another domain has one", withHostServer, domain("corp"), hostServer},
		{"the agent skips itself", "nameserver 127.0.0.1\n" + withHostServer, nil, hostServer},
		{"the file names only the agent", "nameserver 127.0.0.1\n", nil, ""},
		{"it is empty", "", nil, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newHostedAgent(t, "db.example", tc.resolvConf, tc.change)

				wantAnswer, wantAsked := resolved, tc.want+" db.example."
				if tc.want == "" {
					wantAnswer, wantAsked = bareAlias, ""
				}
				for range 2 {
					if got := a.lookUp(askDB, dnstest.Localhost); got != wantAnswer {
						t.Errorf("got %q, want %q", got, wantAnswer)
					}
				}
				if asked := a.questions(); asked != wantAsked {
					t.Errorf("the agent has asked %q, want %q", asked, wantAsked)
				}

				e := a.Explain(resolve.Question{Name: "db.service.consul.", Type: mdns.TypeA})
				explained := ""
				if f := a.ExplainForwarding(&e); f != nil {
					explained = fmt.Sprint(f.Upstreams[0].Addr)
				}
				if explained != tc.want || (a.NoRecursorFor(&e) != "") != (tc.want == "") {
					t.Errorf("the explanation names %q, and no recursor for %q", explained, a.NoRecursorFor(&e))
				}
			})
		})
	}
}

func TestSlowLookupOfAnAliasFinishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newHostedAgent(t, "slow.example", withHostServer, nil)

		began := time.Now()
		if got := a.lookUp(askDB, dnstest.Localhost); got != bareAlias || time.Since(began) != 500*time.Millisecond {
			t.Errorf("got %q after %v, want the bare alias after 0.5 s", got, time.Since(began))
		}

		time.Sleep(time.Second)
		if got := a.lookUp(askDB, dnstest.Localhost); got != resolved {
			t.Errorf("the next query gets %q", got)
		}
		if asked := a.questions(); strings.Contains(asked, "loop-probe") {
			t.Errorf("the agent has asked for %s", asked)
		}

		if n, err := a.Recursors().Flush("slow.example."); n != 1 || err != nil {
			t.Errorf("a flush removes %d replies: %v", n, err)
		}
		time.Sleep(time.Minute) // for the last replies
	})
}

func TestAliasesWithoutRecursorsAreCached(t *testing.T) {
	for name, tc := range map[string]struct{ target, resolvConf string }{
		"with an address":    {"db.example", withHostServer},
		"the server fails":   {"failing.example", withHostServer},
		"there is no server": {"db.example", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newHostedAgent(t, tc.target, tc.resolvConf, nil)
				query := recursiveQuery(t, askDB)
				for range 3 {
					a.serve(query, dnstest.Localhost)
				}

				if built, allocations := a.costOfRepeating(query); built+allocations > 0 {
					t.Errorf("%v of 11 queries were resolved anew, with %v allocations each", built, allocations)
				}
			})
		})
	}
}

func TestSilentServersOfTheHostAreLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newHostedAgent(t, "silent.example", withHostServer, nil)
		a.lookUp(askDB, dnstest.Localhost)

		time.Sleep(2 * time.Minute)
		a.questions()
		time.Sleep(time.Minute)
		if asked := a.questions(); asked != "" {
			t.Errorf("minutes after the last query, the agent still asks for %s", asked)
		}
	})
}
