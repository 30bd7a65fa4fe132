package httpapi

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog/acl"
	"muster/contrib/testkit/testhost"
)

func TestHosts(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *Deps) { c.AllowedHosts = []string{"consul.example.com", ".svc.example.com"} })
	for host, status := range map[string]int{
		"localhost":                      200,
		"LocalHost:8500":                 200,
		"app.localhost:8500":             200,
		"127.0.0.1:8500":                 200,
		"10.1.2.3":                       200,
		"[::1]:8500":                     200,
		"[::1]":                          200,
		"n1:8500":                        200,
		"N1.":                            200,
		"consul.example.com":             200,
		"a.b.svc.example.com:80":         200,
		"consul:8500":                    200,
		"muster.internal":                200,
		"nas.local:8500":                 200,
		"consul.infra.svc.cluster.local": 200,
		"nas.home.arpa:8500":             200,
		"home.arpa.example.com":          421,
		"svc.example.com":                421,
		"internal.example.com":           421,
		"evil.example.com":               421,
		"evil.example.com:8500":          421,
		"127.0.0.1.evil.com":             421,
		"localhost.evil.com":             421,
		"n1.evil.com":                    421,
		"consul.example.com.evil":        421,
	} {
		if r := f.do("GET", "/v1/status/leader", "", "Host: "+host); r.status != status {
			t.Errorf("%s: %d %s, want %d", host, r.status, r.body, status)
		}
	}
	f.AllowHosts([]string{".evil.example.com"})
	if r := f.do("GET", "/v1/status/leader", "", "Host: now.evil.example.com"); r.status != 200 {
		t.Errorf("after a change: %d %s", r.status, r.body)
	}
	if status, body := f.raw("GET /v1/status/leader HTTP/1.0\r\n\r\n"); status != 200 {
		t.Errorf("no host: %d %s", status, body)
	}
}

func TestRefusedHostIsLoggedOnce(t *testing.T) {
	f := newFixture(t, nil)
	for _, host := range []string{"localhost", "consul.example.com", "other.example.com"} {
		f.do("GET", "/v1/status/leader", "", "Host: "+host)
	}

	log := f.log.String()
	if strings.Count(log, "allowed_hosts lacks") != 1 || !strings.Contains(log, "host=consul.example.com") {
		t.Errorf("want one warning, which names the first refused host:\n%s", log)
	}
}

// allowsAll resolves tokens as a client without servers does under the down policy "allow".
type allowsAll struct{ acl.Callers }

func (allowsAll) Resolve(acl.Tables, string, time.Time) (acl.Caller, error) {
	return acl.Caller{AccessorID: acl.DownPolicyID, Authorizer: acl.Compile(acl.Write)}, nil
}

func TestOnlyAVerifiedTokenPassesWithAnyHost(t *testing.T) {
	g := newACLAgent(t, nil)
	valid := g.tokens["manager"].SecretID
	g.config.Tokens.AgentRecovery = "rescue"
	g.config.Tokens.Default = acl.Secret(valid)

	reporting := newACLAgent(t, nil)
	reporting.dispatcher.ACL.ReportOnly = func() bool { return true }
	down := newACLAgent(t, nil)
	down.dispatcher.ACL.Resolver = allowsAll{}

	const token = "X-Consul-Token: "
	for _, c := range []struct {
		name          string
		agent         *fixture
		query, header string
		status        int
	}{
		{"a token", g.fixture, "", token + valid, 200},
		{"a bearer token", g.fixture, "", "Authorization: Bearer " + valid, 200},
		{"a token in the query", g.fixture, "?token=" + valid, token, 200},
		{"a token at a client", g.newClient().fixture, "", token + valid, 200},
		{"the recovery token", g.fixture, "", token + "rescue", 200},
		{"a token without the permission", g.fixture, "", token + g.tokens["keys"].SecretID, 403},
		{"the agent's default", g.fixture, "", token, 421},
		{"the anonymous token", g.fixture, "", token + "anonymous", 421},
		{"the anonymous token with spaces", g.fixture, "?token=+anonymous+", token, 421},
		{"an unknown token", g.fixture, "", token + "guess", 421},
		{"an expired token", g.fixture, "", token + g.tokens["expired"].SecretID, 421},
		{"report-only mode", reporting.fixture, "", token + "guess", 421},
		{"a down policy", down.fixture, "", token + "guess", 421},
		{"before the bootstrap", newACLFixture(t).fixture, "", token + "guess", 421},
		{"ACLs are off", newFixture(t, nil), "", token + valid, 421},
	} {
		if r := c.agent.do("GET", "/v1/agent/self"+c.query, "", "Host: n1.example.com", c.header); r.status != c.status {
			t.Errorf("%s: %d %.200s, want %d", c.name, r.status, r.body, c.status)
		}
	}
}

func TestAProxyThatReplacesHostIsExplained(t *testing.T) {
	r := newFixture(t, nil).do("PUT", "/v1/kv/a", "", "Origin: http://ui.example.com:8080")
	if r.status != 403 || !strings.Contains(r.body, "proxy_set_header Host $http_host;") {
		t.Errorf("%d %s", r.status, r.body)
	}
}

func TestCrossSiteWrites(t *testing.T) {
	f := newFixture(t, nil)
	own := "http://" + f.Addrs()[0].String()
	for _, c := range []struct {
		method  string
		headers []string
		status  int
	}{
		{"PUT", nil, 200},
		{"PUT", []string{"Origin: " + own}, 200},
		{"PUT", []string{"Sec-Fetch-Site: same-origin"}, 200},
		{"PUT", []string{"Sec-Fetch-Site: cross-site"}, 403},
		{"PUT", []string{"Sec-Fetch-Site: same-site"}, 403},
		{"DELETE", []string{"Sec-Fetch-Site: cross-site"}, 403},
		{"PUT", []string{"Origin: http://evil.example.com"}, 403},
		{"PUT", []string{"Origin: null"}, 403},
		{"GET", []string{"Sec-Fetch-Site: cross-site", "Origin: http://evil.example.com"}, 200},
	} {
		before := f.consensus.applied()
		r := f.do(c.method, "/v1/kv/a", "", c.headers...)
		if r.status != c.status {
			t.Errorf("%s %v: %d %s, want %d", c.method, c.headers, r.status, r.body, c.status)
		}
		if applied := f.consensus.applied() > before; applied != (c.method != "GET" && c.status == 200) {
			t.Errorf("%s %v: applied is %v", c.method, c.headers, applied)
		}
		for name := range r.header {
			if strings.HasPrefix(name, "Access-Control-") {
				t.Errorf("%s %v: sent %s", c.method, c.headers, name)
			}
		}
	}
}

// Clients of a unix socket may send any Host.
func TestUnixSocketHasNoHosts(t *testing.T) {
	path := filepath.Join(testhost.SocketDir(t), "http.sock")
	f := newFixture(t, func(c *Config, _ *Deps) { c.Addresses = append(c.Addresses, "unix://"+path) })
	status, body := f.rawTo("unix", path, "GET /v1/status/leader HTTP/1.1\r\nHost: evil.example.com\r\n\r\n")
	if status != 200 || body != `"127.0.0.1:8300"` {
		t.Errorf("%d %s", status, body)
	}
}

// A path with a blocked prefix gets 403 in any spelling, whether or not it exists.
func TestBlockedPaths(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *Deps) {
		c.BlockedPaths = []string{"/v1/kv/secret", "/v1/agent/leave", "/v1/acl", "/v1/health/service/internal"}
	})
	for _, c := range []struct {
		method, path string
		status       int
	}{
		{"GET", "/v1/kv/secret", 403},
		{"GET", "/v1/kv/secret/a?recurse", 403},
		{"PUT", "/v1/kv/%73ecret%2Fa", 403},
		{"GET", "/v1/kv/secrets", 403},
		{"GET", "/v1/kv//secret", 403},
		{"GET", "/v1/kv/%2f/secret", 403},
		{"GET", "//v1/kv/secret", 403},
		{"PUT", "///v1/agent/leave", 403},
		{"GET", "/v1/kv/SECRET", 404},
		{"GET", "/v1/health/service/INTERNAL", 403},
		{"GET", "/v1/kv/public", 404},
		{"PUT", "/v1/kv/public", 200},
		{"GET", "/v1/acl/tokens", 403},
		{"GET", "/v1/acl-is-no-path", 403},
		{"PUT", "/v1/agent/leave", 403},
		{"GET", "/v1/status/leader", 200},
	} {
		before := f.consensus.applied()
		r := f.do(c.method, c.path, "")
		if r.status != c.status {
			t.Errorf("%s %s: %d %s, want %d", c.method, c.path, r.status, r.body, c.status)
		}
		if c.status == 403 && (f.consensus.applied() != before || r.body != "this path is blocked by the agent's configuration (http_config.block_endpoints)") {
			t.Errorf("%s %s: %s", c.method, c.path, r.body)
		}
	}
	r := httptest.NewRecorder()
	f.ForwardedHandler().ServeHTTP(r, httptest.NewRequest("GET", "/v1/kv/secret", nil))
	if r.Code != http.StatusNotFound {
		t.Errorf("forwarded request: %d %s", r.Code, r.Body)
	}
}

// Clients outside the allowed networks may only read.
func TestWritesFrom(t *testing.T) {
	inside := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("fd00::/8")}
	f := newFixture(t, func(c *Config, _ *Deps) { c.WritesFrom = inside })
	for _, c := range []struct {
		method, from string
		allowed      bool
	}{
		{"PUT", "127.0.0.9:1000", true},
		{"PUT", "[::ffff:127.0.0.9]:1000", true},
		{"PUT", "[fd00::1%eth0]:1000", true},
		{"PUT", "[::1]:1000", true}, // loopback, like 127.0.0.1
		{"GET", "192.0.2.1:1000", true},
		{"HEAD", "192.0.2.1:1000", true},
		{"PUT", "192.0.2.1:1000", false},
		{"DELETE", "192.0.2.1:1000", false},
		{"POST", "[2001:db8::1]:1000", false},
		{"PUT", "nonsense", false},
	} {
		r := httptest.NewRequest(c.method, "http://127.0.0.1/v1/kv/a", nil)
		r.RemoteAddr = c.from
		before, w := f.consensus.applied(), httptest.NewRecorder()
		f.ServeHTTP(w, r)
		if refused := w.Code == http.StatusForbidden; refused == c.allowed {
			t.Errorf("%s from %s: %d %s", c.method, c.from, w.Code, w.Body)
		}
		if !c.allowed && f.consensus.applied() != before {
			t.Errorf("%s from %s was applied", c.method, c.from)
		}
	}
}

// A unix socket may always write, because its file mode controls access.
func TestWritesFromASocket(t *testing.T) {
	path := filepath.Join(testhost.SocketDir(t), "http.sock")
	f := newFixture(t, func(c *Config, _ *Deps) {
		c.Addresses = append(c.Addresses, "unix://"+path)
		c.WritesFrom = []netip.Prefix{netip.MustParsePrefix("255.255.255.255/32")}
	})
	if status, body := f.rawTo("unix", path, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nv"); status != 200 {
		t.Errorf("over the socket: %d %s", status, body)
	}
	if r := f.do("PUT", "/v1/kv/a", "v"); r.status != http.StatusForbidden {
		t.Errorf("over TCP: %d %s", r.status, r.body)
	}
}

// Configured headers appear in every response, including errors. They do not replace a response's own headers.
func TestResponseHeaders(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *Deps) {
		c.ResponseHeaders = map[string]string{"X-Frame-Options": "DENY", "content-type": "text/odd"}
	})
	for _, path := range []string{"/v1/status/leader", "/v1/no/such/path"} {
		r := httptest.NewRecorder()
		f.ServeHTTP(r, httptest.NewRequest("GET", "http://127.0.0.1"+path, nil))
		if h := r.Header(); h.Get("X-Frame-Options") != "DENY" || h.Get("Content-Type") == "text/odd" {
			t.Errorf("%s: %v", path, h)
		}
	}
	r := httptest.NewRecorder()
	f.ForwardedHandler().ServeHTTP(r, httptest.NewRequest("GET", "/v1/status/leader", nil))
	if r.Header().Get("X-Frame-Options") != "" {
		t.Error("a forwarded request gets the header twice")
	}
}

// A rule for the loopback address of one IP family also covers the other's.
func TestWritesFromLoopback(t *testing.T) {
	for _, c := range []struct {
		network, from string
		allowed       bool
	}{
		{"127.0.0.0/8", "::1", true}, {"127.0.0.1/32", "::1", true}, {"::1/128", "127.0.0.1", true}, {"127.0.0.1/32", "127.0.0.2", false},
		{"127.0.0.2/32", "::1", false}, {"10.0.0.0/8", "::1", false}, {"::/0", "10.0.0.1", false}, {"127.0.0.0/8", "fd00::1", false},
	} {
		a := access{writers: []netip.Prefix{netip.MustParsePrefix(c.network)}}
		r := &http.Request{RemoteAddr: net.JoinHostPort(c.from, "1000")}
		if got := a.mayWrite(r); got != c.allowed {
			t.Errorf("%s with %s: %t", c.from, c.network, got)
		}
	}
}
