package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

// Raw returns the headers and the body, up to the limit.
func TestRaw(t *testing.T) {
	c := clientTo(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/x" {
			http.Error(w, "no", http.StatusNotFound)
			return
		}
		w.Header().Set("X-Here", r.URL.RawQuery)
		_, _ = io.WriteString(w, "0123456789")
	}, nil)
	for limit, want := range map[int64]string{10: "0123456789", 4: "0123"} {
		a, err := c.Raw(t.Context(), "/v1/x", url.Values{"a": {"b"}}, limit)
		if err != nil || string(a.Body) != want || a.Cut != (limit < 10) || a.Header.Get("X-Here") != "a=b" {
			t.Errorf("%d: %q, %v, %v, %v", limit, a.Body, a.Cut, a.Header, err)
		}
	}
	if _, err := c.Raw(t.Context(), "/v1/y", nil, 10); !IsNotFound(err) {
		t.Errorf("missing path: %v", err)
	}
}

func TestBlocking(t *testing.T) {
	var asked, at string
	status := 200
	c := clientTo(t, func(w http.ResponseWriter, r *http.Request) {
		asked = r.URL.RequestURI()
		if at != "" {
			w.Header().Set("X-Consul-Index", at)
		}
		w.WriteHeader(status)
		_, _ = w.Write([]byte("[1]"))
	}, func(cfg *Config) { cfg.Timeout = 20 * time.Second })
	read := Read{Path: "/v1/health/service/", Name: "a/b", Query: url.Values{"passing": {""}}}
	for _, tc := range []struct {
		index  uint64
		status int
		at     string
		asks   string
		body   string
		fault  string
	}{
		{0, 200, "7", "/v1/health/service/a%2Fb?passing=", "[1]", ""},
		{7, 200, "8", "/v1/health/service/a%2Fb?index=7&passing=&wait=15s", "[1]", ""},
		{7, 404, "9", "/v1/health/service/a%2Fb?index=7&passing=&wait=15s", "", ""},
		{0, 404, "", "/v1/health/service/a%2Fb?passing=", "", "has no index"},
		{0, 200, "0", "/v1/health/service/a%2Fb?passing=", "", "has no index"},
		{0, 500, "9", "/v1/health/service/a%2Fb?passing=", "", "the agent answered 500: [1]"},
	} {
		status, at = tc.status, tc.at
		body, index, err := c.Blocking(t.Context(), read, tc.index)
		switch {
		case asked != tc.asks || string(body) != tc.body:
			t.Errorf("asked %s, got %q; want %s, %q", asked, body, tc.asks, tc.body)
		case tc.fault == "" && (err != nil || index == 0):
			t.Errorf("index %d, %v", index, err)
		case tc.fault != "" && (err == nil || !strings.Contains(err.Error(), tc.fault)):
			t.Errorf("%v, want %s", err, tc.fault)
		}
	}
	if read.Query.Has("index") {
		t.Error("the caller's query was changed")
	}
}

// A client can call a handler in its own process, also with blocking reads.
func TestVia(t *testing.T) {
	c := clientOf(t, Config{Via: newAgent(t, nil).ForwardedHandler()})
	if ok, err := c.SetKey(t.Context(), "a", []byte("1"), 0, Write{}); err != nil || !ok {
		t.Fatal(ok, err)
	}
	read := Read{Path: "/v1/kv/", Key: "a"}
	body, index, err := c.Blocking(t.Context(), read, 0)
	if err != nil || !strings.Contains(string(body), `"Value":"MQ=="`) {
		t.Fatalf("%s, %v", body, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := c.Blocking(ctx, read, index); err == nil {
		t.Error("a canceled read succeeded")
	}
	if body, _, err := c.Blocking(t.Context(), Read{Path: "/v1/kv/", Key: "none"}, 0); err != nil || body != nil {
		t.Errorf("%s, %v", body, err)
	}
}
