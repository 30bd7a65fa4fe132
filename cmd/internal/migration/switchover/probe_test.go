//go:build unix

package switchover

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"muster/catalog"
)

func TestProbeGivesTheFirstResultBeforeThresholds(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/up" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer target.Close()

	h := newFakeHost(t)
	files := fmt.Sprintf(`adopt_consul = %q, checks = [
		{name = "up", http = "%[2]s/up", interval = "1h", timeout = "1m", success_before_passing = 3},
		{name = "down", http = "%[2]s/down", interval = "1h", timeout = "1m", status = "passing", failures_before_critical = 3},
		{name = "only-of-muster", http = "%[2]s/down", interval = "1h"}]`, h.path("/opt/consul"), target.URL)
	input, err := json.Marshal(trial{Added: []file{{Path: "a.hcl", Text: []byte(files)}}, Checks: []string{"down", "service:shop", "up"}})
	h.must(err)

	var out bytes.Buffer
	h.must((&Switch{Root: h.root, Out: &out}).Probe(t.Context(), bytes.NewReader(input)))

	var results map[string]result
	h.must(json.Unmarshal(out.Bytes(), &results))
	want := map[string]catalog.Status{"up": catalog.Passing, "down": catalog.Critical}
	if !maps.EqualFunc(results, want, func(r result, s catalog.Status) bool { return r.Status == s }) {
		t.Errorf("got %v, want %v", results, want)
	}
}
