package agent

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testwait"
)

// A script runs once per change, even across reloads and restarts, and its output is logged.
func TestWatchScript(t *testing.T) {
	dataDir, file := t.TempDir(), filepath.Join(t.TempDir(), "handled")
	script := fmt.Sprintf("sed 's/.*\"Value\":\"\\([^\"]*\\).*/\\1/' >>%s; echo handled $CONSUL_INDEX", testenv.Quote(file))
	text, err := json.Marshal(map[string]any{"enable_local_script_checks": true, "watches": []any{
		map[string]any{"type": "key", "key": "a", "args": []string{"/bin/sh", "-c", script}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"w.json": string(text)}
	handled := func(a *testAgent, want string) {
		t.Helper()
		testwait.Equal(t, "handled", want, func() string {
			text, _ := os.ReadFile(file)
			return strings.Join(strings.Fields(string(text)), " ")
		})
	}
	a := startAgent(t, dataDir, files)
	handled(a, "null")
	a.setKey("a", "1")
	handled(a, "null MQ==")
	a.logged("watch handler ran", "output=\"handled ")
	if _, err := a.Reload(); err != nil {
		t.Fatal(err)
	}
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	kept, err := filepath.Glob(filepath.Join(dataDir, "watches", "*"))
	if err != nil || len(kept) != 1 {
		t.Fatal(kept, err)
	}
	if info, err := os.Stat(kept[0]); err != nil || info.Mode().Perm() != 0o600 {
		t.Error(info, err)
	}
	a = startAgent(t, dataDir, files)
	a.setKey("b", "1")
	a.setKey("a", "2")
	handled(a, "null MQ== Mg==") // 1 is not delivered again
	a.write("w.json", `{"enable_local_script_checks": true}`)
	if line, err := a.Reload(); err != nil || line != "watches" {
		t.Fatal(line, err)
	}
	if _, err := os.Stat(kept[0]); !os.IsNotExist(err) {
		t.Errorf("the saved state of a removed watch still exists: %v", err)
	}
}

// An HTTP handler receives each change, and its errors are logged.
func TestWatchHTTP(t *testing.T) {
	type request struct{ method, index, header, body string }
	got := make(chan request, 10)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- request{r.Method, r.Header.Get("X-Consul-Index"), r.Header.Get("X-Mine"), strings.TrimSpace(string(body))}
		http.Error(w, "not today", http.StatusTeapot)
	}))
	defer srv.Close()
	a := startAgent(t, "", map[string]string{"w.json": `{"watches": [{"type": "keyprefix", "prefix": "a/", "handler_type": "http",
		"http_handler_config": {"path": "` + srv.URL + `", "method": "PUT", "header": {"x-mine": ["yes"]}}}]}`})
	next := func() request { return testwait.Receive(t, "a request of the handler", got) }
	if n := next(); n.method != "PUT" || n.header != "yes" || n.body != "null" || n.index == "" {
		t.Errorf("at first %+v", n)
	}
	a.setKey("a/b", "1")
	if n := next(); !strings.Contains(n.body, `"Key":"a/b"`) {
		t.Errorf("after a change %+v", n)
	}
	a.logged("watch handler failed", "418 I'm a teapot")
}

// The agent names a failed handler, and a reload runs it again unless it watches a key.
func TestReloadRepeatsAFailedHandler(t *testing.T) {
	var repaired atomic.Bool
	handled := make(chan string, 10)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !repaired.Load() {
			w.WriteHeader(http.StatusTeapot)
			return
		}
		handled <- r.URL.Path
	}))
	defer srv.Close()

	a := startAgent(t, t.TempDir(), map[string]string{
		"service.json": watchFile(`"type": "service", "service": "web"`, srv.URL+"/service"),
		"key.json":     watchFile(`"type": "key", "key": "a"`, srv.URL+"/key"),
	})
	failures := func() string {
		repeatable, final := a.watches.Failures()
		return fmt.Sprintf("%d repeatable, %d final", len(repeatable), len(final))
	}
	testwait.Equal(t, "the failures", "1 repeatable, 1 final", failures)
	a.shows("/v1/agent/self", 200, `"failed until reload 1":"the handler at `+srv.Listener.Addr().String()+
		` of the watch of service \"web\" has failed: the response status is 418`)

	repaired.Store(true)
	if _, err := a.Reload(); err != nil {
		t.Fatal(err)
	}
	if path := testwait.Receive(t, "the repeated run", handled); path != "/service" {
		t.Errorf("the reload has run the handler %s", path)
	}
	testwait.Equal(t, "the failures after the reload", "0 repeatable, 1 final", failures)
}
