package docker

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"muster/contrib/testkit/testhost"
)

// startProxy starts a proxy for an engine and returns its socket.
func startProxy(t *testing.T, e *engine) string {
	t.Helper()
	inner := NewEngine(e.socket)
	socket := filepath.Join(testhost.SocketDir(t), "d")
	ln, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: Proxy(inner, slog.New(slog.DiscardHandler))}
	go server.Serve(ln)
	t.Cleanup(func() { server.Close(); inner.Close() })
	return socket
}

func TestProxyIsWatchedLikeAnEngine(t *testing.T) {
	e := newEngine(t)
	e.run("a", nil)
	f := follow(t, startProxy(t, e), nil)
	f.want("docker: a")
	e.emit("kill", "a", `"signal": "15", "SECRET": "x"`)
	f.want("docker: ")
	e.down()
	f.want("behind")
	e.run("a", nil) // a restart ends the wait for the stop signal
	e.run("b", nil)
	e.up()
	f.want("docker: a b")
}

func TestProxyExposesOnlyServiceData(t *testing.T) {
	e := newEngine(t)
	e.run("a", func(c *Container) {
		c.Config.Env = []string{"PASSWORD=secret", "SERVICE_NAME=web"}
		c.Config.Labels = map[string]string{"token": "secret", "SERVICE_TAGS": "v1"}
	})
	client := NewEngine(startProxy(t, e))
	defer client.Close()
	for _, tc := range []struct {
		request string
		status  int
		has     string
	}{
		{"GET /containers/json", 200, `"a"`},
		{"GET /containers/json?all=1", 200, `"a"`},
		{"GET /containers/a/json", 200, "SERVICE_NAME=web"},
		{"GET /containers/a/json", 200, `"SERVICE_TAGS":"v1"`},
		{"GET /containers/none/json", 404, "No such container"},
		{"GET /containers/a%2F..%2Fa/json", 404, ""},
		{"GET /containers/a/logs", 404, ""},
		{"GET /containers/a/archive?path=/etc/shadow", 404, ""},
		{"GET /info", 404, ""},
		{"GET /v1.41/containers/json", 404, ""},
		{"POST /containers/json", 405, ""},
		{"POST /containers/a/exec", 404, ""},
		{"DELETE /containers/a/json", 405, ""},
		{"POST /containers/create", 404, ""},
	} {
		method, path, _ := strings.Cut(tc.request, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, "http://engine"+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r, err := client.http.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(r.Body)
		r.Body.Close()
		if err != nil || r.StatusCode != tc.status || !strings.Contains(string(body), tc.has) || strings.Contains(string(body), "secret") {
			t.Errorf("%s: %d %s, %v; want %d with %s", tc.request, r.StatusCode, body, err, tc.status, tc.has)
		}
	}
	for asked := range e.requests {
		if !strings.HasPrefix(asked, "GET /containers/") {
			t.Errorf("the engine was asked: %s", asked)
		}
	}
}
