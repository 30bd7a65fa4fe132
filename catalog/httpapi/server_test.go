package httpapi

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

func TestServesEveryAddress(t *testing.T) {
	socket := filepath.Join(testhost.SocketDir(t), "http.sock")
	// A socket that a killed agent left behind does not prevent the start.
	dead, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	dead.(*net.UnixListener).SetUnlinkOnClose(false)
	if err := dead.Close(); err != nil {
		t.Fatal(err)
	}
	f := newFixture(t, func(c *Config, _ *Deps) {
		c.Addresses = []string{"127.0.0.1:0", testhost.PreferAddr("127.0.0.2") + ":0", "unix://" + socket}
	})
	for i, addr := range f.Addrs() {
		status, body := f.rawTo(addr.Network(), addr.String(), "GET /v1/status/leader HTTP/1.1\r\nHost: localhost\r\n\r\n")
		if status != 200 || body != `"127.0.0.1:8300"` {
			t.Errorf("address %d, %v: %d %s", i, addr, status, body)
		}
	}
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("socket is %v, %v", info, err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(socket); !os.IsNotExist(err) {
		t.Errorf("socket outlives the server: %v", err)
	}
}

func TestNewRefuses(t *testing.T) {
	f := newFixture(t, nil)
	taken := f.Addrs()[0].String()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(testhost.SocketDir(t), "http.sock")
	live, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer live.Close()
	for _, c := range []struct {
		addrs []string
		want  string
	}{
		{[]string{"127.0.0.1:0", taken}, "address already in use"},
		{[]string{"127.0.0.1:99999"}, "invalid port"},
		{[]string{"unix://" + file}, "exists and is not a socket"},
		{[]string{"unix://" + socket}, "is in use by another process"},
	} {
		s, err := New(Config{Addresses: c.addrs}, f.deps)
		if err == nil {
			t.Errorf("%v was bound to %v", c.addrs, s.Addrs())
		} else if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: %v, want %s", c.addrs, err, c.want)
		}
	}
}

func TestCloseIsIdempotent(t *testing.T) {
	f := newFixture(t, nil)
	never, err := New(Config{Addresses: []string{"127.0.0.1:0"}}, f.deps)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := never.Close(); err != nil {
			t.Errorf("never started: %v", err)
		}
		if err := f.Close(); err != nil {
			t.Errorf("started: %v", err)
		}
	}
	if conn, err := net.Dial("tcp", f.Addrs()[0].String()); err == nil {
		conn.Close()
		t.Error("still listening")
	}
}

func TestConnectionsPerClient(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *Deps) { c.MaxConnsPerClient = 2 })
	dial := func() (net.Conn, string) {
		conn, err := net.Dial("tcp", f.Addrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		if err := conn.SetDeadline(time.Now().Add(testwait.Timeout)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, "GET /v1/status/leader HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		line, err := bufio.NewReader(conn).ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return conn, strings.TrimSpace(line)
	}
	first, line := dial()
	defer first.Close()
	if line != "HTTP/1.1 200 OK" {
		t.Errorf("first: %s", line)
	}
	second, _ := dial()
	third, line := dial()
	third.Close()
	if line != "HTTP/1.1 429 Too Many Requests" {
		t.Errorf("third: %s", line)
	}
	second.Close()
	testwait.Until(t, "a place for another", func() bool {
		conn, line := dial()
		conn.Close()
		return line == "HTTP/1.1 200 OK"
	})
}

func TestHeaderLimit(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for size, want := range map[int]int{15 << 10: 200, 17 << 10: 431} {
		status, _ := f.raw("GET /v1/status/leader HTTP/1.1\r\nHost: localhost\r\nX: " + strings.Repeat("x", size) + "\r\n\r\n")
		if status != want {
			t.Errorf("header of %d bytes: %d, want %d", size, status, want)
		}
	}
}

func TestHTTP2WithoutTLS(t *testing.T) {
	f := newFixture(t, nil)
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	f.client.Transport = transport
	f.put("/v1/kv/a//b", "x")
	out := f.blocked(t.Context(), "/v1/kv/a//b?raw&index=1&wait=10m")
	f.put("/v1/kv/a//b", "y")
	if r := testwait.Receive(t, "http2", out); r.body != "y" {
		t.Errorf("%+v", r)
	}
}

func TestPanicIsOneRequestsFailure(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.MetricsHandler = func(metrics.Health) http.Handler {
			return http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("planted") })
		}
		d.UI = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "half an ")
			panic("planted")
		})
	})
	if r, err := f.try(t.Context(), "GET", "/ui/", ""); err == nil {
		t.Errorf("half an answer passed for a whole one: %+v", r)
	}
	r := f.do("GET", "/metrics?token=s3cret", "", "X-Consul-Token: s3cret", "Authorization: Bearer s3cret")
	if r.status != 500 || r.body != endpoint.InternalErrorText {
		t.Errorf("%d %s", r.status, r.body)
	}
	log := f.log.String()
	if !strings.Contains(log, "panic=planted") || !strings.Contains(log, "route=/metrics") {
		t.Errorf("log: %s", log)
	}
	if strings.Contains(log, "s3cret") {
		t.Errorf("a token is in the log: %s", log)
	}
}

func TestPrettyAndGzip(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/a", strings.Repeat("x", 3000))
	f.put("/v1/kv/small", "x")
	if got := f.get("/v1/status/peers?pretty"); got != "[]\n" {
		t.Errorf("pretty: %q", got)
	}
	if got := f.get("/v1/kv/small?pretty"); !strings.HasPrefix(got, "[\n    {\n        \"LockIndex\": 0,") {
		t.Errorf("pretty: %s", got)
	}
	for _, c := range []struct {
		path, accept string
		gzipped      bool
	}{
		{"/v1/kv/a", "gzip", true},
		{"/v1/kv/a", "deflate, GZIP;q=0.5", true},
		{"/v1/kv/a", "br, gzip; q=0.0", false},
		{"/v1/kv/a", "", false},
		{"/v1/kv/small", "gzip", false},
		{"/v1/kv/a?raw", "gzip", true},
	} {
		plain := f.do("GET", c.path, "").body
		r := f.do("GET", c.path, "", "Accept-Encoding: "+c.accept)
		if gzipped := r.header.Get("Content-Encoding") == "gzip"; gzipped != c.gzipped {
			t.Errorf("%s accepting %q: gzipped is %v", c.path, c.accept, gzipped)
			continue
		}
		if c.gzipped {
			z, err := gzip.NewReader(strings.NewReader(r.body))
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(z)
			if err != nil {
				t.Fatal(err)
			}
			r.body = string(b)
		}
		if r.body != plain {
			t.Errorf("%s accepting %q: %d bytes, want %d", c.path, c.accept, len(r.body), len(plain))
		}
	}
}

func TestHead(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/a", "x")
	get, head := f.do("GET", "/v1/kv/a", ""), f.do("HEAD", "/v1/kv/a", "")
	if head.status != 200 || head.body != "" || head.header.Get("Content-Length") != fmt.Sprint(len(get.body)) || head.index() != "1" {
		t.Errorf("%+v", head)
	}
}

func TestUI(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.UI = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "page ", r.URL.Path) })
	})
	if r := f.do("GET", "/", ""); r.status != 307 || r.header.Get("Location") != "/ui/" {
		t.Errorf("root: %d %v", r.status, r.header)
	}
	if got := f.get("/ui/services/web"); got != "page /ui/services/web" {
		t.Errorf("ui: %s", got)
	}
}

// Alerts link to the runbook, so every agent must serve it.
func TestRunbookIsServedWithoutUI(t *testing.T) {
	if r := newFixture(t, nil).do("GET", "/ui/docs/fix/runbook.md", ""); r.status != 200 || !strings.Contains(r.body, "<h1 id=\"runbook\">") || !strings.Contains(r.header.Get("Content-Type"), "text/html") {
		t.Errorf("%+v", r)
	}
}

func TestManualStartsAtItsIndex(t *testing.T) {
	f := newFixture(t, nil)
	for _, path := range []string{"/ui/docs", "/ui/docs/"} {
		r := f.do("GET", path, "")
		if r.status != http.StatusTemporaryRedirect || !strings.Contains(f.get(r.header.Get("Location")), `<a href="start.md">`) {
			t.Errorf("%s: %+v", path, r)
		}
	}
}

// A path, name or token never becomes a metric label.
func TestMetricsNameRoutes(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/private/key", "x")
	f.do("GET", "/v1/kv/private/gone?token=s3cret", "")
	f.do("GET", "/private/path", "")
	f.do("BREW", "/v1/kv/private/key", "")
	got := f.get("/metrics")
	for _, want := range []string{
		`muster_http_requests_total{code="200",route="/v1/kv/{key}"} 1`,
		`muster_http_requests_total{code="404",route="/v1/kv/{key}"} 1`,
		`muster_http_requests_total{code="405",route="/v1/kv/{key}"} 1`,
		`muster_http_requests_total{code="404",route="unmatched"} 1`,
		`muster_http_requests_total{code="200",route="/metrics"} 0`,
		`muster_http_requests_in_flight 1`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("no line %s", want)
		}
	}
	if strings.Contains(got, "private") || strings.Contains(got, "s3cret") || strings.Contains(got, "BREW") {
		t.Error("request data became a metric label")
	}
}

// deadlines records the deadlines set on a connection.
type deadlines struct {
	http.ResponseWriter
	read, write []time.Time
}

func (d *deadlines) SetReadDeadline(at time.Time) error  { d.read = append(d.read, at); return nil }
func (d *deadlines) SetWriteDeadline(at time.Time) error { d.write = append(d.write, at); return nil }

func TestStatusTable(t *testing.T) {
	for code, want := range map[catalog.Code]int{
		catalog.Invalid: 400, catalog.Denied: 403, catalog.NotFound: 404, catalog.Conflict: 409,
		catalog.TooLarge: 413, catalog.Unavailable: 500, catalog.Internal: 500, "": 500,
	} {
		if got := code.HTTPStatus(); got != want {
			t.Errorf("%s: %d, want %d", code, got, want)
		}
	}
}

// The table in contrib/docs/reference/http.md lists exactly the routes that exist.
func TestRoutesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../contrib/docs/reference/http.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "## All endpoints")
	table, _, _ = strings.Cut(table, "\n## ")
	documented := map[string]bool{}
	for line := range strings.Lines(table) {
		if cells := strings.Split(line, "|"); len(cells) > 3 {
			for _, path := range regexp.MustCompile("`(/[^`]*)`").FindAllStringSubmatch(cells[2], -1) {
				documented[path[1]] = true
			}
		}
	}
	for _, rt := range newFixture(t, func(c *Config, _ *Deps) { c.EnableDebug = true }).routes {
		if !documented[rt.Template] {
			t.Errorf("http.md does not list %s", rt.Template)
		}
		delete(documented, rt.Template)
	}
	for path := range documented {
		t.Errorf("http.md lists %s, which is not served", path)
	}
}

// contrib/docs/reference/http.md mentions every query parameter that the source reads.
func TestParametersAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../contrib/docs/reference/http.md")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("internal/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	read := regexp.MustCompile(`\b(?:[qQ]uery\.Get\(|r\.Has\(|r\.Flag\(|r\.Uint\(|session(?:Param)?\(r, )"([a-z-]+)"\)|\.Query\["([a-z-]+)"\]`)
	found := 0
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range read.FindAllSubmatch(source, -1) {
			found++
			name := string(m[1]) + string(m[2])
			if !regexp.MustCompile("[?&`]" + name + "[=`&,]").Match(page) {
				t.Errorf("http.md does not mention ?%s, which %s reads", name, file)
			}
		}
	}
	if found < 50 {
		t.Errorf("only %d parameters were found", found)
	}
}
