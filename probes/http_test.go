package probes

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/contrib/testkit/testwait"
)

func TestHTTPMalformedResponses(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"two lengths", "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nContent-Length: 5\r\n\r\nabcde", "Content-Length"},
		{"a status that is none", "HTTP/1.1 2000 OK\r\n\r\n", "malformed HTTP status code"},
		{"a status beyond all", "HTTP/1.1 999 Fine\r\nContent-Length: 0\r\n\r\n", "999"},
		{"HTTP/2 unasked", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "malformed HTTP"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: "http://" + listen(t, answers(c.text))}, longTimeout)
			if res.Status != catalog.Critical || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want critical, saying %q", res.Status, res.Output, c.want)
			}
		})
	}
}

func TestHTTPStatusCodes(t *testing.T) {
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		var code int
		fmt.Sscan(strings.TrimPrefix(r.URL.Path, "/"), &code)
		w.WriteHeader(code)
		if code != http.StatusNoContent && code != http.StatusNotModified {
			fmt.Fprintf(w, "this is %d", code)
		}
	})
	for code, want := range map[int]catalog.Status{
		200: catalog.Passing, 204: catalog.Passing, 299: catalog.Passing,
		429: catalog.Warning,
		300: catalog.Critical, 304: catalog.Critical, 400: catalog.Critical, 404: catalog.Critical, 500: catalog.Critical, 503: catalog.Critical,
	} {
		url := fmt.Sprintf("%s/%d", s.URL, code)
		res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: url}, longTimeout)
		if res.Status != want {
			t.Errorf("%d: %s, want %s", code, res.Status, want)
		}
		if begin := fmt.Sprintf("HTTP GET %s: %d", url, code); !strings.HasPrefix(res.Output, begin) {
			t.Errorf("output %q does not begin with %q", res.Output, begin)
		}
	}
	res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: s.URL + "/200"}, longTimeout)
	if want := "HTTP GET " + s.URL + "/200: 200 OK Output: this is 200"; res.Output != want {
		t.Errorf("output %q, want %q", res.Output, want)
	}
}

func TestHTTPRequest(t *testing.T) {
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		user, _, _ := r.BasicAuth()
		fmt.Fprintf(w, "%s|%s|%s|%s|%s|%s", r.Method, r.Host, r.UserAgent(), strings.Join(r.Header["X-Many"], ","), user, body)
	})
	addr := s.Listener.Addr().String()
	for _, c := range []struct {
		name string
		def  catalog.CheckDefinition
		want string
	}{
		{"defaults", catalog.CheckDefinition{HTTP: s.URL}, "GET|" + addr + "|muster-probe|||"},
		{"method and body", catalog.CheckDefinition{HTTP: s.URL, Method: "post", Body: "ping"}, "POST|" + addr + "|muster-probe|||ping"},
		{"headers", catalog.CheckDefinition{HTTP: s.URL, Header: map[string][]string{
			"host": {"web.example"}, "user-agent": {"mine"}, "x-many": {"a", "b"}}}, "GET|web.example|mine|a,b||"},
		{"user of the url", catalog.CheckDefinition{HTTP: "http://joe:secret@" + addr}, "GET|" + addr + "|muster-probe||joe|"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openHTTP, c.def, longTimeout)
			if _, got, _ := strings.Cut(res.Output, "Output: "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if strings.Contains(res.Output, "secret") {
				t.Errorf("output reveals the password: %q", res.Output)
			}
		})
	}
}

func TestHTTPFaultyTargets(t *testing.T) {
	mute := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
	})
	plain := serveHTTP(t, false, func(http.ResponseWriter, *http.Request) {})
	secure := serveHTTP(t, true, func(http.ResponseWriter, *http.Request) {})
	for _, c := range []struct {
		name    string
		url     string
		timeout time.Duration
		want    string // part of the output
	}{
		{"nobody listens", "http://" + closedPort(t), longTimeout, "refused"},
		{"no such host", "http://no-such-host.invalid/", longTimeout, "no-such-host.invalid"},
		{"no answer to the request", mute.URL, shortTimeout, "no answer within 50ms"},
		{"connected, never accepted", "http://" + listen(t, nil), shortTimeout, "no answer within 50ms"},
		{"TLS handshake never answered", "https://" + listen(t, nil), shortTimeout, "no answer within 50ms"},
		{"reset at once", "http://" + listen(t, reset), longTimeout, ""},
		{"closed without an answer", "http://" + listen(t, answers("")), longTimeout, ""},
		{"not HTTP", "http://" + listen(t, answers("SSH-2.0-OpenSSH_9.6\r\n")), longTimeout, "malformed HTTP"},
		{"endless header", "http://" + listen(t, answers("HTTP/1.1 200 OK\r\nX: "+strings.Repeat("x", 200<<10))), longTimeout, "exceeded"},
		{"certificate nobody trusts", secure.URL, longTimeout, "certificate"},
		{"TLS to a plain server", strings.Replace(plain.URL, "http", "https", 1), longTimeout, "HTTPS client"},
		{"plain to a TLS server", strings.Replace(secure.URL, "https", "http", 1), longTimeout, "400"},
		{"another scheme", "file:///etc/passwd", longTimeout, "neither http nor https"},
		{"no URL", "http://[::1", longTimeout, "missing ']'"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: c.url, Interval: time.Second}, c.timeout)
			if res.Status != catalog.Critical || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want critical, saying %q", res.Status, res.Output, c.want)
			}
		})
	}
}

func TestHTTPStatusDecidesOverABrokenBody(t *testing.T) {
	t.Parallel()
	const half = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf"
	stream := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "half")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	for name, url := range map[string]string{
		"short":  "http://" + listen(t, answers(half)),
		"chunks": "http://" + listen(t, answers("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\nzz\r\n")),
		"reset": "http://" + listen(t, func(c *net.TCPConn) {
			c.Read(make([]byte, 64<<10))
			io.WriteString(c, half)
			reset(c)
		}),
		"endless": stream.URL,
	} {
		t.Run(name, func(t *testing.T) {
			if name == "endless" {
				slow(t) // waits for bodyWait
			}
			if res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: url}, longTimeout); res.Status != catalog.Passing || !strings.HasSuffix(res.Output, "Output: half") {
				t.Errorf("got %+v, want passing", res)
			}
			res := timeOutAfter(t, "200 OK", openHTTP, catalog.CheckDefinition{HTTP: url, ExpectBody: "whole"})
			if res.Status != catalog.Critical || !strings.Contains(res.Output, "200 OK, then the body broke off") {
				t.Errorf("with expect_body: got %+v, want critical", res)
			}
		})
	}
}

func TestHTTPBodyIsReadToItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, wanted := range []httpExpectation{{}, {body: catalog.NewPattern("x")}} {
			body := strings.NewReader(strings.Repeat("x", 1<<20))
			start, err := wanted.read(body, func() { t.Error("hung up") })
			if err != nil || len(start) != catalog.MaxCheckOutput || body.Len() != 0 {
				t.Errorf("kept %d bytes, left %d unread, error %v", len(start), body.Len(), err)
			}
		}
	})
}

func TestHTTPHugeBodyIsNotRead(t *testing.T) {
	var sent atomic.Int64
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		block := []byte(strings.Repeat("0123456789abcdef", 4096))
		for r.Context().Err() == nil {
			n, err := w.Write(block)
			sent.Add(int64(n))
			if err != nil {
				return
			}
		}
	})
	res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: s.URL}, longTimeout)
	if res.Status != catalog.Passing || len(res.Output) > catalog.MaxCheckOutput+200 {
		t.Errorf("got %s with %d bytes of output", res.Status, len(res.Output))
	}
	s.Close()
	if n := sent.Load(); n > 64<<20 {
		t.Errorf("the target could send %d bytes", n)
	}
}

func TestHTTPTLSOptions(t *testing.T) {
	var mu sync.Mutex
	var names []string
	s := serveHTTP(t, true, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		names = append(names, r.TLS.ServerName)
	})
	res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: s.URL, TLSSkipVerify: true, TLSServerName: "web.example"}, longTimeout)
	if res.Status != catalog.Passing || !slices.Equal(names, []string{"web.example"}) {
		t.Errorf("got %s %q with server names %q", res.Status, res.Output, names)
	}
	if cfg, err := tlsConfig(&catalog.CheckDefinition{}); err != nil || cfg.MinVersion != tls.VersionTLS12 {
		t.Errorf("oldest TLS version is %x, error %v", cfg.MinVersion, err)
	}
}

func TestHTTPIgnoresProxiesOfTheEnvironment(t *testing.T) {
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) { t.Error("the proxy was asked for " + r.URL.String()) })
	t.Setenv("HTTP_PROXY", s.URL)
	t.Setenv("http_proxy", s.URL)
	t.Setenv("NO_PROXY", "direct.invalid")
	for url, applies := range map[string]bool{"http://no-such-host.invalid/": true, "http://direct.invalid/": false, "http://" + closedPort(t): false} {
		def := catalog.CheckDefinition{HTTP: url}
		run, done := openHTTP(&def, nil)
		res := run(t.Context(), &def)
		done()
		if res.Status != catalog.Critical || strings.Contains(res.Output, "HTTP_PROXY is set") != applies {
			t.Errorf("%s: %+v", url, res)
		}
	}
}

func TestEveryHTTPProbeOpensAConnection(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		var opened, open atomic.Int64
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				opened.Add(1)
				open.Add(1)
			case http.StateClosed:
				open.Add(-1)
			}
		}
		s.EnableHTTP2 = http2
		s.StartTLS()
		defer s.Close()
		def := catalog.CheckDefinition{HTTP: s.URL, TLSSkipVerify: true, Interval: time.Second}
		run, done := openHTTP(&def, nil)
		defer done()
		for i := range int64(3) {
			if res := run(t.Context(), &def); res.Status != catalog.Passing || opened.Load() != i+1 {
				t.Errorf("HTTP/2 %t, probe %d: %+v over connection %d", http2, i+1, res, opened.Load())
			}
			testwait.Until(t, "the connection is closed", func() bool { return open.Load() == 0 })
		}
	}
}

func TestHTTPExpectations(t *testing.T) {
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		var code int
		fmt.Sscan(strings.TrimPrefix(r.URL.Path, "/"), &code)
		w.WriteHeader(code)
		fmt.Fprint(w, "state: good\n", strings.Repeat("x", 5000), "late")
	})
	for _, c := range []struct {
		code         int
		status, body string
		want         catalog.Status
		says         string
	}{
		{401, "200-299,401", "", catalog.Passing, ": 401 Unauthorized Output: state"},
		{204, "200", "", catalog.Critical, "204 No Content is not expected."},
		{429, "200,429", "", catalog.Passing, "429"},
		{429, "200", "", catalog.Critical, "not expected"},
		{200, "", "state: (good|fair)", catalog.Passing, "200 OK Output"},
		{200, "", "state: bad", catalog.Critical, `but the body does not match "state: bad". Output: state: good`},
		{200, "", "late", catalog.Critical, "does not match"}, // beyond the part that is read
		{429, "", "good", catalog.Warning, "429"},
		{429, "", "bad", catalog.Critical, "does not match"},
		{500, "", "good", catalog.Critical, "500 Internal Server Error Output"},
		{500, "500", "good", catalog.Passing, "500"},
	} {
		def := catalog.CheckDefinition{HTTP: fmt.Sprintf("%s/%d", s.URL, c.code), ExpectStatus: c.status, ExpectBody: c.body}
		res := runProbe(t, openHTTP, def, longTimeout)
		if res.Status != c.want || !strings.Contains(res.Output, c.says) {
			t.Errorf("%d, expected %q %q: %s %.200q, want %s, saying %q", c.code, c.status, c.body, res.Status, res.Output, c.want, c.says)
		}
	}
}

func TestHTTP2(t *testing.T) {
	proto := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Proto) })
	serve := func(secure bool, protos ...func(*http.Protocols, bool)) string {
		s := httptest.NewUnstartedServer(proto)
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.Config.Protocols = &http.Protocols{}
		for _, set := range protos {
			set(s.Config.Protocols, true)
		}
		if secure {
			s.EnableHTTP2 = s.Config.Protocols.HTTP2()
			s.StartTLS()
		} else {
			s.Start()
		}
		t.Cleanup(s.Close)
		return s.URL
	}
	h1, h2, h2c := (*http.Protocols).SetHTTP1, (*http.Protocols).SetHTTP2, (*http.Protocols).SetUnencryptedHTTP2
	for _, c := range []struct {
		name, url string
		http2     bool
		status    catalog.Status
		want      string
	}{
		{"h2", serve(true, h1, h2), true, catalog.Passing, "HTTP/2.0"},
		{"h2, not asked for", serve(true, h2), false, catalog.Passing, "HTTP/2.0"},
		{"HTTP/1, not asked for", serve(true, h1), false, catalog.Passing, "HTTP/1.1"},
		{"h2c", serve(false, h2c), true, catalog.Passing, "HTTP/2.0"},
		{"TLS server without it", serve(true, h1), true, catalog.Critical, ""},
		{"plain server without it", serve(false, h1), true, catalog.Critical, ""},
		{"slow", "http://" + listen(t, nil), true, catalog.Critical, "no answer within"},
		{"reset", "http://" + listen(t, reset), true, catalog.Critical, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			timeout := longTimeout
			if c.name == "slow" {
				timeout = shortTimeout
			}
			for _, interval := range []time.Duration{time.Second, time.Minute} {
				def := catalog.CheckDefinition{HTTP: c.url, HTTP2: c.http2, TLSSkipVerify: true, Interval: interval}
				res := runProbe(t, openHTTP, def, timeout)
				if res.Status != c.status || !strings.Contains(res.Output, c.want) {
					t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
				}
			}
		})
	}
}

func TestHTTPTLSFiles(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%d certificates", len(r.TLS.PeerCertificates))
	}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	s.StartTLS()
	t.Cleanup(s.Close)
	ca, key := caFileOf(t, s), keyFileOf(t, s)
	for _, c := range []struct {
		name          string
		ca, cert, key string
		status        catalog.Status
		want          string
	}{
		{"authority", ca, "", "", catalog.Passing, "0 certificates"},
		{"client certificate", ca, ca, key, catalog.Passing, "1 certificates"},
		{"authority that signed nothing", key, "", "", catalog.Critical, "holds no certificate"},
		{"no such file", ca + "x", "", "", catalog.Critical, "tls_ca_file"},
		{"key that is none", ca, ca, ca, catalog.Critical, "tls_cert_file"},
	} {
		t.Run(c.name, func(t *testing.T) {
			def := catalog.CheckDefinition{HTTP: s.URL, TLSCAFile: c.ca, TLSCertFile: c.cert, TLSKeyFile: c.key}
			res := runProbe(t, openHTTP, def, longTimeout)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
}

// Many checks open a limited number of connections at once, and keep none open.
func TestHTTPManyChecks(t *testing.T) {
	if testing.Short() {
		t.Skip("opens 1000 connections")
	}
	var open, peak atomic.Int64
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			for n := open.Add(1); ; {
				if old := peak.Load(); n <= old || peak.CompareAndSwap(old, n) {
					break
				}
			}
		case http.StateClosed:
			open.Add(-1)
		}
	}
	s.Start()
	defer s.Close()
	o := &recorder{}
	r := newRunner(t, o, nil, func(c *Config) { c.MaxConcurrent = 20 })
	var defs []catalog.CheckDefinition
	for i := range 1000 {
		defs = append(defs, catalog.CheckDefinition{ID: fmt.Sprint(i), HTTP: s.URL, Interval: time.Hour, Timeout: longTimeout})
	}
	r.Reconcile(defs, nil)
	seen := map[string]bool{}
	testwait.Until(t, "every check passes", func() bool {
		for _, x := range o.take() {
			seen[x.id] = x.status == catalog.Passing
		}
		return len(seen) == 1000
	})
	for id, ok := range seen {
		if !ok {
			t.Errorf("check %s does not pass", id)
		}
	}
	// The server may not have noticed yet that some connections are closed.
	if n := peak.Load(); n > 100+3*20 {
		t.Errorf("%d connections were open at once, want about 20", n)
	}
	testwait.Until(t, "none stays open", func() bool { return open.Load() == 0 })
}

func TestHTTPOutputHidesTheSecretsOfItsURL(t *testing.T) {
	const query = "?lag=16MB&token=t0k&api_key=s3cret"
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.RawQuery != query[1:]:
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/echo":
			http.Error(w, "Cannot GET "+r.RequestURI, http.StatusNotFound)
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/login?signature=s3cret", http.StatusFound)
		case r.URL.Path == "/misdirected":
			w.Header().Set("Location", "/%zz"+query)
			w.WriteHeader(http.StatusFound)
		case r.URL.Path == "/abort":
			panic(http.ErrAbortHandler)
		}
	})

	for _, c := range []struct {
		path string
		def  catalog.CheckDefinition
		want string
	}{
		{"/", catalog.CheckDefinition{}, "/?lag=16MB&token=<hidden>&api_key=<hidden>: 200 OK"},
		{"/echo", catalog.CheckDefinition{}, "Cannot GET /echo?lag=16MB&token=<hidden>&api_key=<hidden>"},
		{"/moved", catalog.CheckDefinition{DisableRedirects: true}, `redirect to "/login?signature=<hidden>"`},
		{"/misdirected", catalog.CheckDefinition{}, "failed to parse Location"},
		{"/abort", catalog.CheckDefinition{}, "EOF"},
	} {
		c.def.HTTP = s.URL + c.path + query
		output := runProbe(t, openHTTP, c.def, longTimeout).Output

		if strings.Contains(output, "s3cret") || strings.Contains(output, "t0k") || !strings.Contains(output, c.want) {
			t.Errorf("%s: got %q, want %q and no secret", c.path, output, c.want)
		}
	}
}
