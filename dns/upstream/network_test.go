package upstream

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

const ms = time.Millisecond

// at returns a time on the test's clock.
func at(seconds float64) time.Time {
	return time.Unix(1_700_000_000, 0).Add(time.Duration(seconds * float64(time.Second)))
}

// server scripts a fake upstream. For a name it returns a delay and what to say: an address, an rcode, or "" for
// nothing. A nil server has its port closed.
type server func(name string) (after time.Duration, says string)

// says returns a server that treats all names alike.
func says(after time.Duration, what string) server {
	return func(string) (time.Duration, string) { return after, what }
}

// except changes what a server does for names with a prefix.
func (s server) except(prefix string, after time.Duration, what string) server {
	return func(name string) (time.Duration, string) {
		if strings.HasPrefix(name, prefix) {
			return after, what
		}
		return s(name)
	}
}

// stage is a Resolver on an in-memory network, in virtual time. Upstream N has the address 192.0.2.N:53.
type stage struct {
	*Resolver
	t       *testing.T
	serving sync.WaitGroup

	mu        sync.Mutex
	servers   map[string]server
	hosts     map[string][]netip.Addr
	dropsEDNS bool     // all upstreams ignore queries with an OPT record
	asked     []string // "N name" for each query with RD
}

func addr(n int) string { return fmt.Sprintf("192.0.2.%d:53", n) }

// defaults returns the agent's defaults, with the first n upstreams for all names.
func defaults(n int) Config {
	cfg := Config{Rules: map[string][]string{}, Timeout: 2 * time.Second, CacheBytes: 1 << 20, MaxStale: 24 * time.Hour}
	for i := range n {
		cfg.Rules["."] = append(cfg.Rules["."], addr(i+1))
	}
	return cfg
}

// play runs a test on a stage that listens on 192.0.2.99.
func play(t *testing.T, cfg Config, servers []server, test func(*stage)) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{t: t, servers: map[string]server{}, hosts: map[string][]netip.Addr{}}
		for i, server := range servers {
			s.set(i+1, server)
		}
		s.Resolver = New(cfg, Deps{Dial: s.dialServer, Lookup: s.lookUp})
		s.Start([]netip.AddrPort{netip.MustParseAddrPort(addr(99))})
		defer s.serving.Wait()
		defer s.Close()
		test(s)
	})
}

func (s *stage) set(n int, to server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.servers[addr(n)] = to
}

func (s *stage) lookUp(_ context.Context, _, host string) ([]netip.Addr, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.hosts[host]) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: host}
	}
	return s.hosts[host], nil
}

func (s *stage) dialServer(_ context.Context, network, address string) (net.Conn, error) {
	s.mu.Lock()
	serve := s.servers[address]
	s.mu.Unlock()
	if serve == nil || network != "udp" {
		return nil, syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	s.serving.Go(func() {
		for buf := make([]byte, 512); ; {
			n, err := far.Read(buf)
			query := new(dns.Msg)
			if err != nil || query.Unpack(buf[:n]) != nil {
				return
			}
			s.serving.Go(func() { s.reply(far, address, serve, query) })
		}
	})
	return near, nil
}

// reply answers one query. Records have a TTL of 100 s.
func (s *stage) reply(conn net.Conn, address string, serve server, query *dns.Msg) {
	name := query.Question[0].Name
	if s.dropsEDNS && query.IsEdns0() != nil {
		return
	}
	if query.RecursionDesired {
		s.mu.Lock()
		s.asked = append(s.asked, fmt.Sprint(netip.MustParseAddrPort(address).Addr().As4()[3], " ", name))
		s.mu.Unlock()
	}
	after, what := serve(name)
	time.Sleep(after)
	m := new(dns.Msg).SetReply(query)
	what, m.Truncated = strings.CutSuffix(what, " tc")
	m.Rcode, m.AuthenticatedData = dns.StringToRcode[what], true
	header := dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 100}
	switch {
	case what == "":
		return
	case m.Rcode == dns.RcodeSuccess:
		m.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(what)}}
	case m.Rcode == dns.RcodeNameError:
		header.Rrtype = dns.TypeSOA
		m.Ns = []dns.RR{&dns.SOA{Hdr: header, Ns: "ns.", Mbox: "h.", Minttl: 100}}
	}
	packed, err := m.Pack()
	if err != nil {
		s.t.Error(err)
	}
	_, _ = conn.Write(packed) // the resolver may have stopped waiting
}

// answer resolves a name as the handler does, and describes the reply and how long it took.
func (s *stage) answer(ctx context.Context, name string, client netip.Addr) string {
	q, begun := question(s.t, name), time.Now()
	if s.IsLoop(q) {
		return "REFUSED"
	}
	f, ok := s.Cached(q)
	if !ok {
		f = s.Resolve(ctx, q, client)
	}
	text := fmt.Sprint(f.err)
	if f.err == nil {
		m, err := f.Message(q)
		if err != nil {
			s.t.Error(err)
			return ""
		}
		rr := slices.Concat(m.Answer, m.Ns)[0]
		text = dns.RcodeToString[m.Rcode]
		if a, ok := rr.(*dns.A); ok {
			text = a.A.String()
		}
		text += fmt.Sprintf(" ttl %d", rr.Header().Ttl)
		if m.Truncated {
			text += " tc"
		}
		if f.Stale() {
			text += " stale"
		}
		if m.AuthenticatedData == f.Stale() {
			s.t.Errorf("%s: AD is %t in %s", name, m.AuthenticatedData, text)
		}
	}
	return fmt.Sprintf("%s in %s", text, time.Since(begun))
}

// want checks the answer to a client elsewhere.
func (s *stage) want(name, want string) {
	s.t.Helper()
	if got := s.answer(s.t.Context(), name, netip.MustParseAddr("10.0.0.1")); got != want {
		s.t.Errorf("%s: %s, want %s", name, got, want)
	}
}

// queries returns the queries with RD since the last call.
func (s *stage) queries() []string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	asked := s.asked
	s.asked = nil
	return asked
}

func (s *stage) wantQueries(want string) {
	s.t.Helper()
	if got := cmp.Or(strings.Join(s.queries(), ", "), "none"); got != want {
		s.t.Errorf("queries: %s, want %s", got, want)
	}
}
