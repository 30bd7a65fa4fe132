package metrics

import (
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// idleRegistry returns the registry of an agent at which nothing has happened.
func idleRegistry(all bool) *Registry {
	r := New(Build{})
	r.HTTP.Route("/metrics")
	r.HTTP.Route("/v1/kv/{key}")
	r.Checks.Kind("http")
	r.Checks.Kind("tcp")
	if all {
		r.ExportUnused()
	}
	return r
}

func scrape(r *Registry) string {
	w := httptest.NewRecorder()
	r.Handler(Health{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}

func gatherByName(t *testing.T, r *Registry) map[string]*dto.MetricFamily {
	t.Helper()
	families, err := r.gatherer().Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]*dto.MetricFamily{}
	for _, f := range families {
		out[f.GetName()] = f
	}
	return out
}

func TestIdleAgentExportsEveryMetricAndFewSeries(t *testing.T) {
	idle, all := gatherByName(t, idleRegistry(false)), gatherByName(t, idleRegistry(true))
	for name := range all {
		if len(idle[name].GetMetric()) == 0 {
			t.Errorf("%s has no series", name)
		}
	}
	for name, selectors := range fromStart {
		for _, s := range selectors {
			matches := func(m *dto.Metric) bool { return s.matches(m) }
			if !slices.ContainsFunc(all[name].GetMetric(), matches) {
				t.Errorf("%s%v matches no series", name, s)
			}
			for label, value := range s {
				if !has(all[name], label, value) {
					t.Errorf("%s has no %s %q", name, label, value)
				}
			}
		}
	}
	const limit = 320
	if n := strings.Count(scrape(idleRegistry(false)), "\nmuster_"); n > limit {
		t.Errorf("%d series of muster, want at most %d", n, limit)
	}
}

func TestSeriesAppearsWithItsFirstEvent(t *testing.T) {
	for series, event := range map[string]func(*Registry){
		`muster_dns_queries_total{path="miss",rcode="NOERROR",type="SRV"}`: func(r *Registry) { r.DNS.Query(Miss, "SRV", "NOERROR", 0) },
		`muster_http_requests_total{code="404",route="/v1/kv/{key}"}`:      func(r *Registry) { r.HTTP.Served("/v1/kv/{key}", 404, 0, false) },
		`muster_probe_duration_seconds_count{kind="tcp"}`:                  func(r *Registry) { r.Checks.Probed("tcp", "passing", time.Second) },
		`muster_rpc_retries_total{of="write"}`:                             func(r *Registry) { r.RPC.Retried("write") },
	} {
		if !strings.Contains(scrape(idleRegistry(true)), series+" 0\n") {
			t.Errorf("%s is missing although all series are exported", series)
		}
		r := idleRegistry(false)
		before := scrape(r)
		if strings.Contains(before, series) {
			t.Errorf("%s is exported before its first event", series)
		}
		event(r)
		after := scrape(r)
		if !strings.Contains(after, series+" 1\n") {
			t.Errorf("%s is missing after its first event", series)
		}
		for line := range strings.Lines(before) {
			if name, _, _ := strings.Cut(line, " "); !strings.Contains(after, name+" ") {
				t.Errorf("%s disappears when %s appears", name, series)
			}
		}
	}
}

// increase() and rate() miss the event that creates a series. So all series that an alert counts exist from the start.
func TestAlertedErrorsExistFromTheStart(t *testing.T) {
	counted := regexp.MustCompile(`(?:increase|rate)\((muster_\w+?)(?:_bucket)?(\{[^}]*\})?\[`).FindAllStringSubmatch(readFile(t, "../contrib/prometheus/alerts.yml"), -1)
	if len(counted) < 7 {
		t.Fatalf("only %d uses of increase and rate were found", len(counted))
	}
	idle, all := gatherByName(t, idleRegistry(false)), gatherByName(t, idleRegistry(true))
	for _, use := range counted {
		name, matchers := use[1], matcher.FindAllStringSubmatch(use[2], -1)
		if name == "muster_dns_queries_total" {
			if len(matchers) == 0 {
				continue // the total by which the errors are divided
			}
			matchers = append(matchers, []string{"", "path", "=", string(Slow)}) // failures are never cached
		}
		selected := func(f *dto.MetricFamily) (n int) {
			for _, m := range f.GetMetric() {
				labels := named(name, m).Labels
				if !slices.ContainsFunc(matchers, func(x []string) bool { return !slices.Contains(strings.Split(x[3], "|"), labels[x[1]]) }) {
					n++
				}
			}
			return n
		}
		if got, want := selected(idle[name]), selected(all[name]); got != want || want == 0 {
			t.Errorf("%s%s: %d of %d series exist from the start; add them to fromStart", name, use[2], got, want)
		}
	}
}

func TestParseTextReadsWhatAnAgentServes(t *testing.T) {
	r := New(Build{Version: `1.0 "x", y`})
	r.DNS.Query(Hit, "A", "NOERROR", time.Second)
	values, err := ParseText([]byte(scrape(r)))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, v := range values {
		got[v.Name+" "+v.Labels["version"]+v.Labels["le"]] = v.Value
	}
	for name, want := range map[string]float64{
		`muster_build_info 1.0 "x", y`: 1, "muster_dns_query_duration_seconds_count ": 1,
		"muster_dns_query_duration_seconds_bucket 0.5": 0, "muster_dns_query_duration_seconds_bucket +Inf": 1,
	} {
		if have, ok := got[name]; !ok || have != want {
			t.Errorf("%s is %v (%t), want %v", name, have, ok, want)
		}
	}
	if _, ok := got["muster_autopilot_healthy "]; ok {
		t.Error("NaN was not left out")
	}
	if _, err := ParseText([]byte("<html>\n")); err == nil {
		t.Error("a web page was read as metrics")
	}
}

func BenchmarkScrape(b *testing.B) {
	r := idleRegistry(false)
	for i := range 130 {
		r.HTTP.Route("/" + strings.Repeat("r", i))
	}
	for b.Loop() {
		scrape(r)
	}
}
