package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// errBehind is what a forwarder says when its agent's state does not get on.
var errBehind = catalog.Errorf(catalog.Unavailable, "%w", catalog.ErrBehind)

// TestReadsGoToACurrentServer: a server whose state is behind has another one serve reads, whole.
func TestReadsGoToACurrentServer(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) { d.Current = http.HandlerFunc(told) })
	f.put("/v1/kv/a", "old")
	f.consensus.fail(errBehind)
	for _, c := range []struct{ method, path, body, want string }{
		{"GET", "/v1/kv/a?raw", "", "GET /v1/kv/a?raw step=3 token= body="},
		{"GET", "/v1/health/service/web?passing&consistent", "", "GET /v1/health/service/web?passing&consistent step=3 token= body="},
		{"GET", "/v1/kv/a?index=1&wait=1m", "", "GET /v1/kv/a?index=1&wait=1m step=3 token= body="},
		{"PUT", "/v1/txn", `[{"KV":{"Verb":"get","Key":"a"}}]`, `PUT /v1/txn step=3 token= body=[{"KV":{"Verb":"get","Key":"a"}}]`},
		{"GET", "/v1/kv/a?raw&stale", "", "old"},
	} {
		if r := f.do(c.method, c.path, c.body); r.status != 200 || r.body != c.want {
			t.Errorf("%s %s: %d %s", c.method, c.path, r.status, r.body)
		}
	}
	// It was passed on already: the agent that did so tries the next server.
	r := f.do("GET", "/v1/kv/a", "", hopHeader+": 3")
	if r.status < 500 || r.header.Get(behindHeader) == "" || !strings.Contains(r.body, "is behind") {
		t.Errorf("passed on before: %d %v %s", r.status, r.header, r.body)
	}
}

// TestTokenUnknownToALaggard: a server that is behind does not refuse a token that may be new. A current one serves the request, and
// what concerns this agent alone is to be sent again.
func TestTokenUnknownToALaggard(t *testing.T) {
	g := newGuarded(t, func(_ *Config, d *Deps) { d.Current = http.HandlerFunc(told) })
	header := "X-Consul-Token: 10000000-0000-4000-8000-000000000001"
	for _, c := range []struct {
		late         error
		method, path string
		status       int
		want         string
	}{
		{nil, "GET", "/v1/kv/a", 403, "ACL not found"},
		{errBehind, "GET", "/v1/kv/a?raw", 200, "GET /v1/kv/a?raw step=3 token=10000000-0000-4000-8000-000000000001 body="},
		{errBehind, "PUT", "/v1/kv/a", 200, "PUT /v1/kv/a step=3 token=10000000-0000-4000-8000-000000000001 body=x"},
		{errBehind, "GET", "/v1/agent/services", 500, "does not know the token"},
		{catalog.Errorf(catalog.Unavailable, "no leader"), "GET", "/v1/kv/a", 500, "no leader"},
	} {
		g.consensus.fail(c.late)
		body := ""
		if c.method == "PUT" {
			body = "x"
		}
		if r := g.do(c.method, c.path, body, header); r.status != c.status || !strings.Contains(r.body, c.want) {
			t.Errorf("%v: %s %s: %d %s", c.late, c.method, c.path, r.status, r.body)
		}
	}
}

// TestBlockingReadFallsBehind: a blocking query that goes on elsewhere does not wait longer than it asked for.
func TestBlockingReadFallsBehind(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.Current = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = w.Write([]byte(r.URL.Query().Get("wait")))
		})
	})
	f.put("/v1/kv/a", "old")
	out := f.blocked(t.Context(), "/v1/kv/a?index=1&wait=1m")
	f.consensus.fail(errBehind)
	if _, err := f.state.Apply(2, &command.SetKey{Key: []byte("a")}); err != nil {
		t.Fatal(err)
	}
	r := await(t, "passed on", out)
	if left, err := time.ParseDuration(r.body); err != nil || left <= 0 || left >= time.Minute+4*time.Second {
		t.Errorf("%d %s, %v", r.status, r.body, err)
	}
}

// TestStaleReadWithoutState: an agent that has loaded nothing does not say that there is nothing.
func TestStaleReadWithoutState(t *testing.T) {
	f := newFixture(t, nil)
	f.consensus.empty.Store(true)
	for _, path := range []string{"/v1/health/service/web?stale", "/v1/kv/a?stale", "/v1/catalog/nodes?stale&index=1"} {
		if r := f.do("GET", path, ""); r.status != http.StatusInternalServerError || r.body != "still being loaded" {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
}
