package probes

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"muster/catalog"
)

func TestHTTPRedirects(t *testing.T) {
	yes, no := true, false
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/":
			http.Redirect(w, r, "/login", http.StatusFound)
		case "/round":
			http.Redirect(w, r, "/round", http.StatusFound)
		case "/file":
			w.Header().Set("Location", "file:///etc/passwd")
			w.WriteHeader(http.StatusFound)
		case "/nowhere":
			w.WriteHeader(http.StatusFound)
		case "/login":
			io.WriteString(w, "arrived")
		}
	})
	for _, c := range []struct {
		path   string
		def    catalog.CheckDefinition
		status catalog.Status
		want   string
	}{
		{"/", catalog.CheckDefinition{}, catalog.Passing, "200 OK Output: arrived"},
		{"/", catalog.CheckDefinition{FollowRedirects: &yes, ExpectStatus: "302"}, catalog.Critical, "200 OK is not expected."},
		{"/", catalog.CheckDefinition{FollowRedirects: &no}, catalog.Critical, `302 Found Output: redirect to "/login" not followed`},
		{"/", catalog.CheckDefinition{DisableRedirects: true}, catalog.Critical, `302 Found Output: redirect to "/login" not followed`},
		{"/", catalog.CheckDefinition{ExpectStatus: "200-399"}, catalog.Passing, "302 Found"},
		{"/", catalog.CheckDefinition{ExpectStatus: "200,401"}, catalog.Passing, "200 OK"},
		{"/round", catalog.CheckDefinition{}, catalog.Critical, "stopped after 10 redirects"},
		{"/file", catalog.CheckDefinition{}, catalog.Critical, `scheme "file" is neither http nor https`},
		{"/nowhere", catalog.CheckDefinition{}, catalog.Critical, "302 Found"},
	} {
		c.def.HTTP = s.URL + c.path
		if res := runProbe(t, openHTTP, c.def, longTimeout); res.Status != c.status || !strings.Contains(res.Output, c.want) {
			t.Errorf("%s %+v: got %s %q, want %s, saying %q", c.path, c.def, res.Status, res.Output, c.status, c.want)
		}
	}
}

func TestOutputNamesAnotherHostThatAnswers(t *testing.T) {
	public := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "welcome") })
	host := strings.TrimPrefix(public.URL, "http://")
	instance := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://user:secret@"+host+"/secret?key=secret", http.StatusFound)
	})

	res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: instance.URL + "/health"}, longTimeout)

	want := "HTTP GET " + instance.URL + "/health: 200 OK (redirected to " + host + ") Output: welcome"
	if res.Status != catalog.Passing || res.Output != want {
		t.Errorf("got %s %q, want passing %q", res.Status, res.Output, want)
	}
}

func TestRedirectsSendOnlyTheRefererOfTheDefinition(t *testing.T) {
	s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/first":
			http.Redirect(w, r, "/second", http.StatusFound)
		case "/second":
			http.Redirect(w, r, "/last", http.StatusTemporaryRedirect)
		default:
			fmt.Fprintf(w, "Referer %q, key %q", r.Referer(), r.Header.Get("X-Key"))
		}
	})

	for want, header := range map[string]map[string][]string{
		`Referer "", key "k"`:            {"X-Key": {"k"}},
		`Referer "http://shop/", key ""`: {"referer": {"http://shop/"}},
	} {
		def := catalog.CheckDefinition{HTTP: s.URL + "/first?api_key=s3cret", Header: header}
		if res := runProbe(t, openHTTP, def, longTimeout); !strings.HasSuffix(res.Output, want) {
			t.Errorf("with %v: got %q, want %q", header, res.Output, want)
		}
	}
}

// A remote target cannot redirect a probe to this machine. The server is on loopback, and the test fakes a remote peer
// address.
func TestRemoteTargetCannotRedirectToLoopback(t *testing.T) {
	home, dialed := forbiddenListener(t)
	for _, scheme := range []string{"http", "https"} {
		s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, scheme+"://"+strings.Replace(home, "127.0.0.1", "localhost", 1)+"/secret", http.StatusFound)
		})
		def := catalog.CheckDefinition{HTTP: s.URL}
		var first http.RoundTripper = plainTransport{def: &def}
		if scheme == "https" { // both transports must report their peer
			first = newTransport(&def, nil)
		}
		elsewhere := func(net.Conn) hop { return hop{addr: netip.MustParseAddr("192.0.2.7")} }
		client := &http.Client{Transport: &redirectTransport{def: &def, first: first, peer: elsewhere}, CheckRedirect: checkRedirect}
		res := probeHTTP(t.Context(), client, &def, expectationOf(&def))
		if res.Status != catalog.Critical || !strings.Contains(res.Output, "redirect not followed: ") || !strings.Contains(res.Output, "this agent's own loopback") {
			t.Errorf("%s: %+v", scheme, res)
		}
	}
	if n := dialed(); n != 0 {
		t.Errorf("%d connections arrived anyway", n)
	}
}

func TestAllowRedirect(t *testing.T) {
	for _, c := range []struct {
		from string
		here bool
		to   string
		may  bool
	}{
		{"127.0.0.1", true, "127.0.0.1", true},
		{"127.0.0.1", true, "::1", true},
		{"127.0.0.1", true, "10.0.0.7", true},
		{"127.0.0.1", true, "169.254.169.254", false},
		{"10.0.0.5", true, "127.0.0.1", true}, // this machine's own address
		{"10.0.0.5", false, "127.0.0.1", false},
		{"10.0.0.5", false, "::ffff:127.0.0.1", false},
		{"10.0.0.5", false, "64:ff9b::7f00:1", false},
		{"10.0.0.5", false, "0.0.0.0", false},
		{"10.0.0.5", false, "10.0.0.6", true},
		{"198.51.100.1", false, "10.0.0.6", true},
		{"198.51.100.1", false, "169.254.169.254", false},
		{"198.51.100.1", false, "fd00:ec2::254", false},
		{"198.51.100.1", false, "fe80::1%eth0", false},
		{"fe80::1", false, "fe80::1%eth0", true}, // to itself
		{"198.51.100.1", false, "198.51.100.2", true},
	} {
		h := hop{addr: netip.MustParseAddr(c.from), local: c.here}
		if err := h.allowRedirect(netip.MustParseAddr(c.to)); (err == nil) != c.may {
			t.Errorf("from %s (here: %v) to %s: %v", c.from, c.here, c.to, err)
		}
	}
}
