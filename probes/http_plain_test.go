package probes

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"testing"

	"muster/catalog"
)

func TestPlainTransportAgreesWithTheStandardOne(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
	fixed := func(text string) string { return "http://" + listen(t, answers(text)) }
	echo := serveHTTP(t, false, func(w http.ResponseWriter, r *http.Request) {
		text, err := httputil.DumpRequest(r, true)
		fmt.Fprintf(w, "%s%v", text, err)
	})

	for name, def := range map[string]catalog.CheckDefinition{
		"a request":                 {HTTP: echo.URL + "/a%20b?c=d"},
		"a request with headers":    {HTTP: echo.URL, Header: map[string][]string{"host": {"web"}, "x": {"a", "b"}}},
		"an empty POST":             {HTTP: echo.URL, Method: "POST"},
		"HEAD":                      {HTTP: echo.URL, Method: "HEAD"},
		"hints before the response": {HTTP: fixed("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\n\r\n" + ok)},
		"a body without a length":   {HTTP: fixed("HTTP/1.0 200 OK\r\n\r\nok")},
		"a long header":             {HTTP: fixed("HTTP/1.1 200 OK\r\nX: " + strings.Repeat("x", 63<<10) + "\r\n\r\n" + strings.Repeat("y", 4<<10))},
		"chunks with a long trailer": {
			HTTP:       fixed("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nX: " + strings.Repeat("x", 2000) + "\r\n\r\n"),
			ExpectBody: "ok",
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := probeHTTP(t.Context(), &http.Client{Transport: newTransport(&def, nil)}, &def, expectationOf(&def))
			got := probeHTTP(t.Context(), &http.Client{Transport: plainTransport{def: &def}}, &def, expectationOf(&def))
			if got != want || got.Status != catalog.Passing {
				t.Errorf("got %+v, want it to pass as %+v", got, want)
			}
		})
	}
}

func TestIsPlain(t *testing.T) {
	for _, c := range []struct {
		name string
		def  catalog.CheckDefinition
		want bool
	}{
		{"an address", catalog.CheckDefinition{HTTP: "http://[::1]:80/health"}, true},
		{"a header", catalog.CheckDefinition{HTTP: "http://web", Header: map[string][]string{"a": {"b"}}}, true},
		{"TLS", catalog.CheckDefinition{HTTP: "https://web"}, false},
		{"HTTP/2", catalog.CheckDefinition{HTTP: "http://web", HTTP2: true}, false},
		{"a body", catalog.CheckDefinition{HTTP: "http://web", Body: "a"}, false},
		{"an international name", catalog.CheckDefinition{HTTP: "http://bücher.example"}, false},
		{"an upgrade", catalog.CheckDefinition{HTTP: "http://web", Header: map[string][]string{"upgrade": {"websocket"}}}, false},
		{"an invalid header", catalog.CheckDefinition{HTTP: "http://web", Header: map[string][]string{"a": {"b\n"}}}, false},
	} {
		if got := isPlain(&c.def); got != c.want {
			t.Errorf("%s: plain is %t, want %t", c.name, got, c.want)
		}
	}
}

// BenchmarkHTTPProbe includes the work of the server.
func BenchmarkHTTPProbe(b *testing.B) {
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer s.Close()

	def := catalog.CheckDefinition{HTTP: s.URL}
	run, done := openHTTP(&def, nil)
	defer done()

	b.ReportAllocs()
	for b.Loop() {
		if res := run(b.Context(), &def); res.Status != catalog.Passing {
			b.Fatal(res.Output)
		}
	}
}
