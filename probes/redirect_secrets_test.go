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

func TestWhereARedirectTakesTheSecrets(t *testing.T) {
	const (
		everything = `key "k", body "b", agent "mine", accept "text/x"`
		noSecrets  = `key "", body "", agent "mine", accept "text/x"`
	)

	// The server is on loopback. The test fakes the address that has answered first, to make it another machine.
	loopback := netip.MustParseAddr("127.0.0.1")
	elsewhere := netip.MustParseAddr("192.0.2.7")

	for _, tt := range []struct {
		name   string
		first  hop
		to     string
		host   string // the check's Host header
		status int    // of the last response
		want   string
	}{
		{name: "the check's own name", first: hop{addr: elsewhere}, to: "127.0.0.1", status: 200, want: everything},
		{name: "the name in its Host header", first: hop{addr: elsewhere}, to: "localhost", host: "localhost:80", status: 200, want: everything},
		{name: "another name of the machine that has answered", to: "localhost", status: 200, want: everything},
		{name: "another name of the same address", first: hop{addr: loopback}, to: "localhost", status: 200, want: everything},
		{name: "another address of this machine", first: hop{addr: elsewhere, local: true}, to: "localhost", status: 200, want: everything},
		{name: "another machine", first: hop{addr: elsewhere}, to: "localhost", status: 200, want: ") Output: " + noSecrets},
		{name: "another machine that wants the key", first: hop{addr: elsewhere}, to: "localhost", status: 401, want: withheldNote + " Output: " + noSecrets},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				_, port, _ := net.SplitHostPort(r.Context().Value(http.LocalAddrContextKey).(net.Addr).String())

				if r.URL.Path == "/" {
					http.Redirect(w, r, "http://"+tt.to+":"+port+"/last", http.StatusTemporaryRedirect)
					return
				}
				w.WriteHeader(tt.status)
				fmt.Fprintf(w, "key %q, body %q, agent %q, accept %q", r.Header.Get("X-Api-Key"), body, r.UserAgent(), r.Header.Get("Accept"))
			})

			def := catalog.CheckDefinition{HTTP: s.URL + "/", Method: "POST", Body: "b", Header: map[string][]string{
				"X-Api-Key": {"k"}, "user-agent": {"mine"}, "Accept": {"text/x"}, "Host": {tt.host},
			}}

			transport := &redirectTransport{def: &def, first: plainTransport{def: &def}, peer: hopOf}
			defer transport.close()
			fakeFirst := func(r *http.Request, before []*http.Request) error {
				if tt.first != (hop{}) {
					r.Context().Value(trailKey{}).(*redirectTrail).first = tt.first
				}
				return checkRedirect(r, before)
			}

			res := probeHTTP(t.Context(), &http.Client{Transport: transport, CheckRedirect: fakeFirst}, &def, expectationOf(&def))

			if !strings.HasSuffix(res.Output, tt.want) {
				t.Errorf("got %q, want it to end with %q", res.Output, tt.want)
			}
			if res.Status == catalog.Passing && strings.Contains(res.Output, withheldNote) {
				t.Errorf("a passing check has the note: %q", res.Output)
			}
		})
	}
}

func TestOwnNames(t *testing.T) {
	def := &catalog.CheckDefinition{
		HTTP: "https://shop.example.com:8443/", TLSServerName: "cert.example.net", Header: map[string][]string{"host": {"app:80"}},
	}

	for host, want := range map[string]bool{
		"shop.example.com": true, "SHOP.example.com.": true, "www.shop.example.com": true, "cert.example.net": true, "app": true,

		"example.com": false, "myshop.example.com": false, "shop.example.com.example.org": false, "stranger.app": false,
	} {
		if got := isOwnName(def, host); got != want {
			t.Errorf("%s: got %t, want %t", host, got, want)
		}
	}
}
