package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// crowd gives the node "ext" instances of web, the first of which has the tag "first". The node has a MiB of metadata,
// and a check with as many notes.
func (f *fixture) crowd(instances int) {
	f.t.Helper()
	large := strings.Repeat("x", 1<<20)
	commands := []command.Command{&command.Register{
		Node:   catalog.Node{Name: "ext", Address: "10.0.0.1", Meta: map[string]string{"large": large}},
		Checks: []*catalog.Check{{ID: "disk", Status: catalog.Passing, Notes: large}},
	}}
	for n := range instances {
		i := &catalog.Instance{ID: fmt.Sprint("web", n), Name: "web"}
		if n == 0 {
			i.Tags = []string{"first"}
		}
		commands = append(commands, &command.Register{Node: catalog.Node{Name: "ext"}, SkipNodeUpdate: true, Instance: i})
	}

	if _, err := f.consensus.Apply(f.t.Context(), &command.Batch{Commands: commands}); err != nil {
		f.t.Fatal(err)
	}
	if r := f.do("POST", "/v1/query", `{"Name": "q", "Service": {"Service": "web"}}`); r.status != http.StatusOK {
		f.t.Fatal(r.body)
	}
}

func TestAbsurdListsAreRefused(t *testing.T) {
	f := newFixture(t, nil)
	f.crowd(300)

	for path, want := range map[string]int{
		"/v1/health/service/web":            413,
		"/v1/health/service/web?tag=first":  200,
		"/v1/health/checks/web":             200,
		"/v1/catalog/service/web":           413,
		"/v1/catalog/service/web?tag=first": 200,
		"/v1/catalog/services?node-meta=a":  200,
		"/v1/prometheus/sd":                 413,
		"/v1/prometheus/sd?tag=first":       200,
		"/v1/query/q/execute":               413,
		"/v1/query/q/execute?limit=1":       200,
	} {
		r := f.do("GET", path, "")
		if r.status != want || (want == 413 && !strings.Contains(r.body, `"ext"`)) {
			t.Errorf("%s: %d %.200s, want %d", path, r.status, r.body, want)
		}
	}
}

// weighingWriter discards a response. At its first write, it notes how much memory is in use.
type weighingWriter struct {
	http.ResponseWriter
	heap, written int64
}

func liveHeap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func (w *weighingWriter) Write(part []byte) (int, error) {
	if w.written == 0 {
		w.heap = liveHeap()
	}
	w.written += int64(len(part))
	return len(part), nil
}

func TestLargeAnswersAreNotHeldInMemory(t *testing.T) {
	f := newFixture(t, withoutNetwork)
	f.crowd(40)

	for _, path := range []string{"/v1/health/service/web", "/v1/catalog/service/web", "/v1/prometheus/sd", "/v1/query/q/execute"} {
		w := &weighingWriter{ResponseWriter: httptest.NewRecorder()}
		before := liveHeap()
		f.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost"+path, nil))

		if held := w.heap - before; w.written < 40<<20 || held > w.written/2 {
			t.Errorf("%s: an answer of %d MiB holds %d MiB", path, w.written>>20, held>>20)
		}
	}
}

func TestAgentHealthOfManyInstancesKeepsItsStatus(t *testing.T) {
	f, a := newAgentFixture(t)
	var instances []*catalog.Instance
	for n := range 300 {
		instances = append(instances, &catalog.Instance{ID: fmt.Sprint("web", n), Name: "web"})
	}
	a.set(instances, []*catalog.Check{{ID: "disk", Status: catalog.Warning, Notes: strings.Repeat("x", 1<<20)}})

	if r := f.do("GET", "/v1/agent/health/service/name/web", ""); r.status != 413 {
		t.Errorf("the list: %d %.200s", r.status, r.body)
	}
	if r := f.do("GET", "/v1/agent/health/service/name/web?format=text", ""); r.body != "warning" {
		t.Errorf("the status alone: %d %.200s", r.status, r.body)
	}
}

func TestExternalChecksNeedSmallPatterns(t *testing.T) {
	f := newFixture(t, nil)
	pattern := "(?:" + strings.Repeat("a", 100) + "){1000}"
	check := fmt.Sprintf(`{"Node": "ext", "CheckID": "c", "Definition": {"TCP": "10.0.0.1:80", "Expect": %q}}`, pattern)
	bodies := map[string]string{
		"/v1/catalog/register": `{"Node": "ext", "Address": "10.0.0.1", "Check": ` + check + `}`,
		"/v1/txn":              `[{"Check": {"Verb": "set", "Check": ` + check + `}}]`,
	}
	expect := func(status int, what string) {
		for path, body := range bodies {
			if r := f.do("PUT", path, body); r.status != status {
				t.Errorf("%s at %s: %d %s", what, path, r.status, r.body)
			}
		}
	}

	expect(413, "a new check")

	stored := &catalog.Check{ID: "c", Status: catalog.Passing, Definition: &catalog.CheckDefinition{TCP: "10.0.0.1:80", Expect: pattern}}
	register := &command.Register{Node: catalog.Node{Name: "ext", Address: "10.0.0.1"}, Checks: []*catalog.Check{stored}}
	if _, err := f.consensus.Apply(t.Context(), register); err != nil {
		t.Fatal(err)
	}
	expect(200, "a check that has the pattern already")
}

func TestQueriesThatIgnoreChecksSeeTheOthers(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/catalog/register", `{"Node": "ext", "Address": "10.0.0.1", "Service": {"Service": "web"}, "Checks": [
		{"CheckID": "a"}, {"CheckID": "b"}, {"CheckID": "c"}, {"CheckID": "fine", "Status": "passing"}]}`)

	for name, c := range map[string]struct {
		ignored string
		checks  int
	}{"some": {`"a", "b"`, 0}, "all": {`"a", "b", "c"`, 4}} {
		f.do("POST", "/v1/query", fmt.Sprintf(`{"Name": %q, "Service": {"Service": "web", "IgnoreCheckIDs": [%s]}}`, name, c.ignored))
		if got := f.get("/v1/query/" + name + "/execute"); strings.Count(got, `"CheckID"`) != c.checks {
			t.Errorf("a query that ignores %s of the failing checks gives %s", name, got)
		}
	}
}
