package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// begin starts a GET and returns the channel for its response.
func (f *fixture) begin(ctx context.Context, path string) <-chan response {
	out := make(chan response, 1)
	go func() {
		r, err := f.try(ctx, "GET", path, "")
		if err != nil {
			r.body = err.Error()
		}
		out <- r
	}()
	return out
}

// blocked starts a GET and waits until the server has begun to read the state.
func (f *fixture) blocked(ctx context.Context, path string) <-chan response {
	f.t.Helper()
	before := f.consensus.readCount()
	out := f.begin(ctx, path)
	testwait.Until(f.t, "read of "+path, func() bool { return f.consensus.readCount() > before })
	return out
}

func TestBlockingReads(t *testing.T) {
	const register = "/v1/catalog/register"
	for _, c := range []struct {
		read, noise, noiseBody, write, body, want string // want is part of the response
	}{
		{"/v1/kv/a?raw", "/v1/kv/ab", "x", "/v1/kv/a", "new", "new"},
		{"/v1/kv/dir/?recurse", "/v1/kv/dirt", "x", "/v1/kv/dir/a", "new", "dir/a"},
		{"/v1/kv/dir/?keys", "/v1/kv/other", "x", "/v1/kv/dir/b", "new", "dir/b"},
		{"/v1/catalog/nodes", "/v1/kv/x", "", register, `{"Node": "n3", "Address": "10.0.0.3"}`, "10.0.0.3"},
		{"/v1/catalog/services", register, `{"Node": "n3", "Address": "10.0.0.3"}`,
			register, `{"Node": "n1", "SkipNodeUpdate": true, "Service": {"Service": "new"}}`, `"new":[]`},
		{"/v1/catalog/services?filter=ServicePort==81", register, `{"Node": "n1", "SkipNodeUpdate": true, "Check": {"Name": "x"}}`,
			register, `{"Node": "n2", "SkipNodeUpdate": true, "Service": {"Service": "db", "Port": 81}}`, `{"db":[]}`},
		{"/v1/catalog/service/db", register, `{"Node": "n2", "SkipNodeUpdate": true, "Service": {"ID": "web-2", "Service": "web", "Port": 9}}`,
			register, `{"Node": "n2", "SkipNodeUpdate": true, "Service": {"Service": "db", "Port": 82}}`, `"ServicePort":82`},
		{"/v1/catalog/node/n1", register, `{"Node": "n2", "SkipNodeUpdate": true, "Service": {"Service": "y"}}`,
			register, `{"Node": "n1", "SkipNodeUpdate": true, "Service": {"Service": "z"}}`, `"z":`},
		{"/v1/health/service/web?passing", register, `{"Node": "n2", "SkipNodeUpdate": true, "Check": {"Name": "c", "ServiceID": "db"}}`,
			register, `{"Node": "n1", "SkipNodeUpdate": true, "Check": {"CheckID": "ping", "ServiceID": "web", "Status": "critical"}}`, `[]`},
		{"/v1/health/state/critical", "/v1/kv/x", "",
			register, `{"Node": "n1", "SkipNodeUpdate": true, "Check": {"CheckID": "ping", "ServiceID": "web", "Status": "critical"}}`, `"ping"`},
		{"/v1/health/state/any?node-meta=rack:b", "/v1/kv/x", "",
			register, `{"Node": "n2", "Address": "10.0.0.2", "NodeMeta": {"rack": "b"}}`, `"serfHealth"`},
	} {
		t.Run(c.read, func(t *testing.T) {
			f := newFixture(t, nil)
			twoWebs(f)
			f.put("/v1/kv/a", "old")
			f.put("/v1/kv/dir/x", "old")
			join := "?"
			if strings.Contains(c.read, "?") {
				join = "&"
			}
			first := f.do("GET", c.read, "")
			out := f.blocked(t.Context(), c.read+join+"wait=1m&index="+first.index())
			f.put(c.noise, c.noiseBody)
			select {
			case r := <-out:
				t.Fatalf("woken by %s: %+v", c.noise, r)
			default:
			}
			f.put(c.write, c.body)
			r := testwait.Receive(t, c.read, out)
			if r.status != 200 || !strings.Contains(r.body, c.want) || r.index() == first.index() {
				t.Errorf("got %d index %s: %s", r.status, r.index(), r.body)
			}
		})
	}
}

// A blocking read wakes when its key is created and when it is deleted.
func TestBlockingReadOfMissingKey(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/b", "")
	out := f.blocked(t.Context(), "/v1/kv/a?index=1&raw")
	f.put("/v1/kv/a", "here")
	if r := testwait.Receive(t, "coming", out); r.status != 200 || r.body != "here" || r.index() != "2" {
		t.Errorf("coming: %+v", r)
	}
	now := f.do("GET", "/v1/kv/a", "")
	out = f.blocked(t.Context(), "/v1/kv/a?index="+now.index())
	if r := f.do("DELETE", "/v1/kv/a", ""); r.body != "true" {
		t.Fatal(r)
	}
	if r := testwait.Receive(t, "going", out); r.status != 404 || r.body != "" || r.index() != "3" {
		t.Errorf("going: %+v", r)
	}
}

// A read returns at once if the client's index is old, and otherwise after ?wait.
func TestIndexNotReached(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/a", "1")
	f.put("/v1/kv/a", "2")
	for path, status := range map[string]int{
		"/v1/kv/a?index=0&wait=5m":        200,
		"/v1/kv/a?index=1&wait=5m":        200,
		"/v1/kv/a?index=2&wait=1ms":       200,
		"/v1/kv/a?index=99&wait=5m":       200, // greater than any index of this cluster
		"/v1/kv/missing?index=1&wait=1ms": 404,
	} {
		want := "2"
		if status == 404 {
			want = "1"
		}
		if r := f.do("GET", path, ""); r.status != status || r.index() != want {
			t.Errorf("%s: %d index %s, want %d index %s", path, r.status, r.index(), status, want)
		}
	}
}

// A client agent's copy goes back when all servers start from old data. A query that blocks on a lost index must
// return.
func TestBlockedReadEndsWhenTheIndexGoesBack(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/a", "kept")
	var old bytes.Buffer
	if err := f.state.Snapshot().Persist(&old); err != nil {
		t.Fatal(err)
	}
	f.put("/v1/kv/a", "lost")
	out := f.blocked(t.Context(), "/v1/kv/a?raw&index=2&wait=10m")
	if err := f.state.Restore(&old); err != nil {
		t.Fatal(err)
	}
	if r := testwait.Receive(t, "the blocked read", out); r.body != "kept" || r.index() != "1" {
		t.Errorf("got %q at index %s, want \"kept\" at index 1", r.body, r.index())
	}
}

func TestBlockedReadEndsWithItsClient(t *testing.T) {
	f := newFixture(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	out := f.blocked(ctx, "/v1/kv/a?index=1&wait=10m")
	cancel()
	testwait.Receive(t, "cancelled", out)
	testwait.Until(t, "end of the handler", func() bool { return strings.Contains(f.log.String(), "status=499") })
}

// A result would make the program send further reads, which the agent no longer accepts.
func TestBlockedReadFailsWhenTheAgentStops(t *testing.T) {
	for _, path := range []string{
		"/v1/kv/a?index=1",
		"/v1/kv/?recurse&stale&index=1",
		"/v1/health/state/any?consistent&index=1",
		"/v1/health/service/web?cached&index=1",
		"/v1/session/list?index=1",
	} {
		t.Run(path, func(t *testing.T) {
			f := newFixture(t, nil)
			f.put("/v1/kv/a", "value")
			out := f.blocked(t.Context(), path+"&wait=10m")

			if err := f.Close(); err != nil {
				t.Fatal(err)
			}

			r := testwait.Receive(t, "the blocked read", out)
			if r.status != 500 || r.body != "the agent is stopping" {
				t.Errorf("got %d %q, want an error that clients retry", r.status, r.body)
			}
		})
	}
}

// A woken read checks its consistency mode again.
func TestBlockedReadLosesItsLeader(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/a", "1")
	out := f.blocked(t.Context(), "/v1/kv/a?index=1&wait=10m")
	f.consensus.fail(catalog.Errorf(catalog.Unavailable, "no leader"))
	if _, err := f.state.Apply(2, &command.SetKey{Key: []byte("a")}); err != nil {
		t.Fatal(err)
	}
	if r := testwait.Receive(t, "leaderless", out); r.status != 500 || r.body != "no leader" {
		t.Errorf("%+v", r)
	}
}

func TestFreshnessHeaders(t *testing.T) {
	f := newFixture(t, nil)
	for query, want := range map[string]struct {
		leader, contact string
		mode            catalog.Consistency
	}{
		"":            {"true", "0", catalog.Default},
		"?consistent": {"true", "0", catalog.Consistent},
		"?stale":      {"false", "1500", catalog.Stale},
	} {
		h := f.do("GET", "/v1/catalog/nodes"+query, "").header
		if h.Get("X-Consul-KnownLeader") != want.leader || h.Get("X-Consul-LastContact") != want.contact {
			t.Errorf("%q: %v", query, h)
		}
		if got := f.consensus.lastRead(); got != want.mode {
			t.Errorf("%q read in mode %v", query, got)
		}
	}
}

// Blocking queries release their resources when their clients disconnect.
func TestWaitersAreReleased(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *Deps) { c.MaxConnsPerClient = -1 })
	twoWebs(f)
	f.client.CloseIdleConnections()
	goroutines := runtime.NumGoroutine()
	paths := []string{"/v1/kv/a", "/v1/kv/p?recurse", "/v1/catalog/nodes", "/v1/health/service/web", "/v1/health/state/any", "/v1/catalog/node/n1", "/v1/event/list", "/v1/query", "/v1/session/list", "/v1/coordinate/nodes"}
	w := startWaiters(t, f.Server, f.consensus.readCount, 400, func(i int) string {
		return paths[i%len(paths)] + fmt.Sprintf("?index=%d&wait=10m", f.consensus.state.Snapshot().Index)
	})
	if each := float64(runtime.NumGoroutine()-goroutines) / 400; each > 2.1 { // net/http needs two: one serves, and one detects the disconnect
		t.Errorf("%.1f goroutines for each that waits", each)
	}
	w.disconnect()
	testwait.Until(t, "end of all goroutines", func() bool { return runtime.NumGoroutine() <= goroutines })
	testwait.Until(t, "end of all requests but this", func() bool { return strings.Contains(f.metricsText(), "muster_http_requests_in_flight 1\n") })
}

// A blocking read of one row, or of one kind of rows, ignores changes to others.
func TestBlockingReadsIgnoreOtherRows(t *testing.T) {
	f := newFixture(t, nil)
	twoWebs(f)
	f.put("/v1/kv/k", "")
	id := func(r response) string {
		var made struct{ ID string }
		if err := json.Unmarshal([]byte(r.body), &made); err != nil || made.ID == "" {
			t.Fatalf("%d %s: %v", r.status, r.body, err)
		}
		return made.ID
	}
	session := func(node string) string {
		return id(f.do("PUT", "/v1/session/create", `{"Node": "`+node+`", "NodeChecks": []}`))
	}
	query := func(name string) string {
		return id(f.do("POST", "/v1/query", `{"Name": "`+name+`", "Service": {"Service": "web"}}`))
	}
	at := func(node string, error float64) {
		body := fmt.Sprintf(`{"Node": %q, "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": %v, "Height": 0.0001}}`, node, error)
		if r := f.do("PUT", "/v1/coordinate/update", body); r.status != 200 {
			t.Fatalf("coordinate: %d %s", r.status, r.body)
		}
	}
	fire := func(name string) { id(f.do("PUT", "/v1/event/fire/"+name, "")) }
	s1, s2 := session("n1"), session("n2")
	q1, q2 := query("q1"), query("q2")
	at("n1", 1)
	at("n2", 1)
	fire("first")

	// Each read has an unrelated change and a relevant one. The cases depend on their order.
	n := 0.5
	for _, c := range []struct {
		path      string
		near, own func()
		part      string // of the answer
	}{
		{"/v1/kv/k?raw", func() { f.put("/v1/kv/k2", "x") }, func() { f.put("/v1/kv/k", "new") }, "new"},
		{"/v1/event/list?name=a", func() { fire("b") }, func() { fire("a") }, `"Name":"a"`},
		{"/v1/coordinate/node/n1", func() { at("n2", n) }, func() { at("n1", n) }, `"Error":0.5`},
		{"/v1/coordinate/nodes", func() { fire("c") }, func() { at("n2", 0.25) }, `"Error":0.25`},
		{"/v1/query/" + q1, func() { f.do("DELETE", "/v1/query/"+q2, "") },
			func() { f.do("PUT", "/v1/query/"+q1, `{"Name": "other", "Service": {"Service": "web"}}`) }, `"other"`},
		{"/v1/query", func() { session("n1") }, func() { query("q3") }, `"q3"`},
		{"/v1/session/info/" + s1, func() { session("n1") }, func() { f.do("PUT", "/v1/session/destroy/"+s1, "") }, "[]"},
		{"/v1/session/node/n2", func() { session("n1") }, func() { f.do("PUT", "/v1/session/destroy/"+s2, "") }, "[]"},
		{"/v1/session/list", func() { fire("d") }, func() { session("n2") }, `"n2"`},
		{"/v1/operator/autopilot/configuration", func() { session("n1") },
			func() { f.do("PUT", "/v1/operator/autopilot/configuration", `{"MaxTrailingLogs": 300}`) }, "300"},
		{"/v1/operator/usage", func() { session("n1") },
			func() { f.put("/v1/catalog/register", `{"Node": "n9", "Address": "10.0.0.9"}`) }, `"Nodes":3`},
	} {
		join := "?"
		if strings.Contains(c.path, "?") {
			join = "&"
		}
		first := f.do("GET", c.path, "")
		if first.index() == "" {
			t.Errorf("%s does not wait", c.path)
			continue
		}
		out := f.blocked(t.Context(), c.path+join+"wait=5m&index="+first.index())
		c.near()
		if again := f.do("GET", c.path, ""); again.index() != first.index() || again.body != first.body {
			t.Errorf("%s: index %s, then %s after what is not its own: %s", c.path, first.index(), again.index(), again.body)
		}
		select {
		case r := <-out:
			t.Errorf("%s: woken by something else: %+v", c.path, r)
			continue
		default:
		}
		c.own()
		if r := testwait.Receive(t, c.path, out); r.status != 200 || r.index() == first.index() || !strings.Contains(r.body, c.part) {
			t.Errorf("%s: %d index %s: %s", c.path, r.status, r.index(), r.body)
		}
	}
}

// A read's headers report how it was served. In the fixture, a stale read is 1.5 s behind the leader.
func TestConsistencyHeaders(t *testing.T) {
	f := newFixture(t, nil)
	for _, c := range []struct {
		path, control string
		mode          catalog.Consistency
		want          [4]string // consistency, last contact, X-Cache, Age
	}{
		{"/v1/catalog/nodes", "", catalog.Default, [4]string{"leader", "0", "", ""}},
		{"/v1/catalog/nodes?consistent", "", catalog.Consistent, [4]string{"consistent", "0", "", ""}},
		{"/v1/catalog/nodes?stale", "", catalog.Stale, [4]string{"stale", "1500", "", ""}},
		{"/v1/catalog/nodes?cached", "", catalog.Stale, [4]string{"stale", "1500", "HIT", "1"}},
		{"/v1/catalog/nodes?cached", "stale-if-error=10, max-age=2", catalog.Stale, [4]string{"stale", "1500", "HIT", "1"}},
		{"/v1/catalog/nodes?cached", "max-age=1", catalog.Default, [4]string{"leader", "0", "", ""}},
		{"/v1/catalog/nodes?cached", "Max-Age=60, must-revalidate", catalog.Default, [4]string{"leader", "0", "", ""}},
		{"/v1/catalog/nodes?cached", "max-age=soon", catalog.Stale, [4]string{"stale", "1500", "HIT", "1"}},
		{"/v1/health/service/web?cached&passing", "", catalog.Stale, [4]string{"stale", "1500", "HIT", "1"}},
		{"/v1/kv/?keys&cached", "", catalog.Default, [4]string{"leader", "0", "", ""}},
	} {
		r := f.do("GET", c.path, "", "Cache-Control: "+c.control)
		h := r.header
		got := [4]string{h.Get("X-Consul-Effective-Consistency"), h.Get("X-Consul-LastContact"), h.Get("X-Cache"), h.Get("Age")}
		if r.status != http.StatusOK || got != c.want || h.Get("X-Consul-Query-Backend") != "blocking-query" || h.Get("X-Consul-Default-ACL-Policy") != "allow" {
			t.Errorf("%s %q: %d %v", c.path, c.control, r.status, h)
		}
		f.consensus.mu.Lock()
		if last := f.consensus.reads[len(f.consensus.reads)-1]; last != c.mode {
			t.Errorf("%s %q: read as %v, want %v", c.path, c.control, last, c.mode)
		}
		f.consensus.mu.Unlock()
	}
	if r := f.do("GET", "/v1/catalog/nodes?cached&consistent", ""); r.status != http.StatusBadRequest || r.body != "cached and consistent cannot be combined" {
		t.Errorf("%d %s", r.status, r.body)
	}
}

// The leader fails while a read blocks, so the status shows whether the read asks it again.
func TestWokenReadAsksTheLeaderOnlyInDoubt(t *testing.T) {
	current := catalog.Freshness{KnownLeader: true}
	for _, c := range []struct {
		name, params, written string
		local                 catalog.Freshness
		want                  int
	}{
		{"a change", "", "a", current, 200},
		{"a consistent read", "&consistent", "a", current, 500},
		{"a timeout", "", "other", current, 500},
		{"a state that lags", "", "a", catalog.Freshness{KnownLeader: true, LastContact: time.Second}, 500},
		{"no leader", "", "a", catalog.Freshness{}, 500},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, withoutNetwork)
			f.put("/v1/kv/a", "old")
			f.consensus.stale.Store(&c.local)
			out := f.begin(t.Context(), "/v1/kv/a?index=1&wait=1s"+c.params)
			synctest.Wait()
			f.consensus.fail(catalog.Errorf(catalog.Unavailable, "no leader"))
			if _, err := f.state.Apply(2, &command.SetKey{Key: []byte(c.written)}); err != nil {
				t.Fatal(err)
			}
			if r := <-out; r.status != c.want {
				t.Errorf("%s: %d %s, want %d", c.name, r.status, r.body, c.want)
			}
		})
	}
}
