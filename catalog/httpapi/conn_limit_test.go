package httpapi

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"muster/catalog/httpapi/internal/endpoint"
)

func TestHeartbeatsPassConnectionLimit(t *testing.T) {
	f := newFixture(t, func(c *Config, d *Deps) {
		c.MaxConnsPerClient = 1
		d.Registrations = new(fakeAgent)
	})
	watch, err := net.Dial("tcp", f.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	for request, want := range map[string]int{
		"PUT /v1/agent/check/pass/c":                                 200,
		"PUT /v1/agent/check/fail/c":                                 200,
		"PUT /v1/session/renew/00000000-0000-4000-8000-000000000001": 500, // from its handler: the fixture tracks no sessions
		"PUT /v1/agent/maintenance?enable=true":                      200,
		"GET /v1/health/service/web":                                 429,
		"GET /nothing":                                               429,
	} {
		if status, body := f.raw(request + " HTTP/1.1\r\nHost: localhost\r\n\r\n"); status != want {
			t.Errorf("%s: %d %s, want %d", request, status, body, want)
		}
	}
	if log := f.log.String(); !strings.Contains(log, "address=127.0.0.1 key=limits.http_max_conns_per_client") {
		t.Errorf("the log does not name the address and the key:\n%s", log)
	}
	if text := f.do("GET", "/metrics", "").body; !strings.Contains(text, "limits.http_max_conns_per_client") {
		t.Errorf("the refusal does not name the key: %s", text)
	}
}

func TestReserveIsBounded(t *testing.T) {
	l, a := newConnLimit(2, nil, nil), netip.MustParseAddr("192.0.2.1")
	for n := range 2 + reservedConns {
		if pool, ok := l.enter(a); !ok || pool.reserved != (n >= 2) {
			t.Fatalf("connection %d: %+v, %v", n, pool, ok)
		}
	}
	if _, ok := l.enter(a); ok {
		t.Error("a full reserve admits a connection")
	}
	l.leave(connPool{source: a})
	if pool, ok := l.enter(a); !ok || pool.reserved {
		t.Errorf("after an ordinary connection has ended: %+v, %v", pool, ok)
	}
}

func TestReservedRoutesExist(t *testing.T) {
	f, _ := newAgentFixture(t)
	for template := range reservedRoutes {
		if !slices.ContainsFunc(f.routes, func(rt endpoint.Route) bool { return rt.Template == template }) {
			t.Errorf("there is no route %s", template)
		}
	}
}
