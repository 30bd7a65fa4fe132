package httpapi

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

func TestLargeListsStreamTheSameBytes(t *testing.T) {
	f := newFixture(t, nil)
	for n := range 4 {
		f.put(fmt.Sprint("/v1/kv/big/<", n), strings.Repeat("x", 300_000))
	}
	pairs, _ := f.state.Snapshot().Pairs("big/")
	plain, _ := json.Marshal(convert.Each(pairs, convert.Pair))
	pretty, _ := json.MarshalIndent(convert.Each(pairs, convert.Pair), "", "    ")
	for query, want := range map[string]string{"": string(plain), "&pretty": string(pretty) + "\n"} {
		r := f.do("GET", "/v1/kv/big/?recurse"+query, "")
		if r.body != want || r.index() != "4" || r.header.Get("Content-Length") != "" {
			t.Errorf("%q: %v, %.200q", query, r.header, r.body)
		}
		z, err := gzip.NewReader(strings.NewReader(f.do("GET", "/v1/kv/big/?recurse"+query, "", "Accept-Encoding: gzip").body))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(z); err != nil || string(got) != want {
			t.Errorf("%q with gzip: %v, %.200q", query, err, got)
		}
	}
}

// stalledWriter is a client that reads nothing until it is gone.
type stalledWriter struct {
	http.ResponseWriter
	stalled *atomic.Int32
	gone    <-chan struct{}
}

func (w stalledWriter) Write([]byte) (int, error) {
	w.stalled.Add(1)
	<-w.gone
	return 0, io.ErrClosedPipe
}

func TestAStalledExportHoldsUpNoOtherList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, withoutNetwork)
		for n := range 40 {
			f.put(fmt.Sprint("/v1/kv/big/", n), strings.Repeat("x", 300_000))
		}
		var stalled atomic.Int32
		for range 3 {
			go f.ServeHTTP(stalledWriter{httptest.NewRecorder(), &stalled, t.Context().Done()}, httptest.NewRequestWithContext(t.Context(), "GET", "http://localhost/v1/kv/big/?recurse", nil))
		}
		if synctest.Wait(); stalled.Load() != 2 {
			t.Errorf("one caller has %d exports under way", stalled.Load())
		}
		began := time.Now()
		small := httptest.NewRecorder()
		if f.ServeHTTP(small, httptest.NewRequest("GET", "http://localhost/v1/kv/big/39?recurse", nil)); small.Body.Len() < 300_000 || time.Since(began) > 0 {
			t.Errorf("after %v: %.100s", time.Since(began), small.Body)
		}
	})
}

func TestWatchersShareAResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, runs := newFixture(t, withoutNetwork), atomic.Int64{}
		f.router = endpoint.NewRouter([]endpoint.Route{endpoint.NewRoute("/list", endpoint.ViewData, endpoint.Get(endpoint.PerObject, func(r *endpoint.Request) (endpoint.Response, error) {
			return r.ReadList(func(snap *state.Snapshot) (endpoint.Result, error) {
				runs.Add(1)
				time.Sleep(time.Millisecond)
				keys, index := snap.Keys(r.Query.Get("prefix"), "")
				return endpoint.Result{Value: keys, Index: index}, nil
			})
		}))})
		f.metrics.HTTP.Route("/list")
		write := func(key string) {
			if _, err := f.consensus.Apply(t.Context(), &command.SetKey{Key: []byte(key)}); err != nil {
				t.Fatal(err)
			}
		}
		write("a1")
		write("b1")
		var watchers []<-chan response
		for range 100 {
			watchers = append(watchers, f.begin(t.Context(), "/list?prefix=a&index=1"))
		}
		time.Sleep(time.Second)
		write("a2")
		for _, w := range watchers {
			if r := <-w; r.body != `["a1","a2"]` {
				t.Fatalf("a watcher gets %q", r.body)
			}
		}
		if runs.Load() != 2 {
			t.Errorf("the query ran %d times for one change", runs.Load())
		}
		waiting := f.begin(t.Context(), "/list?prefix=a&index=3&wait=5s")
		time.Sleep(time.Second)
		if got := f.get("/list?prefix=b") + f.get("/list?prefix=a") + (<-waiting).body; got != `["b1"]["a1","a2"]["a1","a2"]` {
			t.Errorf("another list, the same one, and a watcher whose time has passed: %s", got)
		}
	})
}

func TestWhoAnswersWhileTheCopyLacksAWrite(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.LacksOwnWrite = func(context.Context) bool { return true }
		d.ToServer = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "server") })
	})

	const fromCopy = "[]"
	for params, want := range map[string]string{
		"?stale":                  "server",
		"?stale&index=0":          "server",
		"?stale&index=1&wait=1ms": fromCopy,
		"?cached":                 fromCopy,
	} {
		if got := f.get("/v1/catalog/nodes" + params); got != want {
			t.Errorf("%s: got %q, want %q", params, got, want)
		}
	}
}

func TestAClientServesTheCatalogWhileItFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var follows atomic.Bool
		f := newFixture(t, func(c *Config, d *Deps) {
			withoutNetwork(c, d)
			d.Forwarding = Forwarding{Following: follows.Load, ToServer: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "server") })}
		})
		expect := func(what, got, want string) {
			t.Helper()
			if got != want {
				t.Errorf("%s: %q, want %q", what, got, want)
			}
		}
		expect("without a feed", f.get("/v1/catalog/nodes"), "server")
		follows.Store(true)
		expect("with one", f.get("/v1/catalog/nodes?consistent"), "[]")
		if f.consensus.lastRead() != catalog.Consistent {
			t.Error("it has not asked the leader")
		}
		expect("keys", f.get("/v1/kv/a"), "server")
		f.consensus.fail(catalog.ErrBehind)
		expect("a copy that lags", f.get("/v1/catalog/nodes"), "server")
		f.consensus.fail(nil)

		watcher := f.begin(t.Context(), "/v1/catalog/nodes?index=1")
		for _, lasts := range []time.Duration{2500 * time.Millisecond, time.Second, 5 * time.Second} { // the copy changes its server
			time.Sleep(lasts)
			follows.Store(!follows.Load())
		}
		if len(watcher) > 0 {
			t.Error("a short gap has moved the watcher")
		}
		began := time.Now()
		expect("a watcher whose feed is lost", (<-watcher).body, "server")
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("it moves after %v", took)
		}
	})
}

func TestRefusalsForLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := 0
		control := admission.New(func() int { return limit }, slog.New(slog.DiscardHandler))
		f := newFixture(t, func(c *Config, d *Deps) { withoutNetwork(c, d); d.Admission = control })
		large, node := strings.Repeat("x", 100_000), `{"Node": "n1", "Address": "10.0.0.1", "Check": {"Name": "c", "Status": "%s"}}`
		f.put("/v1/kv/large", large)
		f.put("/v1/catalog/register", fmt.Sprintf(node, "passing"))
		limit = 1
		for n := range 8 {
			for _, g := range []*admission.Gate{&control.Bodies, &control.Answers} {
				_, _ = g.Enter(t.Context(), admission.Caller{Address: fmt.Sprint(n)}, math.MaxInt, 0) // fails once the gate is full
			}
		}
		f.client.Timeout = 0
		for _, row := range []struct {
			method, path, body string
			want               int
		}{
			{"PUT", "/v1/kv/other", large, 429},
			{"GET", "/v1/kv/?recurse", "", 429},
			{"PUT", "/v1/kv/small", "x", 200},
			{"GET", "/v1/kv/?keys", "", 200},
			{"PUT", "/v1/catalog/register", fmt.Sprintf(node, "critical"), 200},
			{"PUT", "/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", "Service": {"Service": "web"}}`, 507},
			{"PUT", "/v1/txn", `[{"Node": {"Verb": "set", "Node": {"Node": "n2", "Address": "10.0.0.2"}}}]`, 507},
			{"PUT", "/v1/catalog/deregister", `{"Node": "n1"}`, 200},
		} {
			r, err := f.try(t.Context(), row.method, row.path, row.body)
			if err != nil || r.status != row.want || row.want > 200 && !strings.Contains(r.body, "nothing was written") || (r.header.Get("Retry-After") != "") != (row.want == 429) {
				t.Errorf("%s %s: %d %q, %v; want %d", row.method, row.path, r.status, r.body, err, row.want)
			}
		}
		if control.Callers.Refused() != 4 {
			t.Errorf("%d refusals are counted", control.Callers.Refused())
		}
	})
}
