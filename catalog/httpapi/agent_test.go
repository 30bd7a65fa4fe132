package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/contrib/testkit/testwait"
)

func TestAgentSelf(t *testing.T) {
	f, _ := newAgentFixture(t)
	expectJSON(t, "self", f.get("/v1/agent/self"), `{
		"Config":{"Datacenter":"dc1","PrimaryDatacenter":"dc1","NodeName":"n1","NodeID":"6a5b7c1e-0000-4000-8000-000000000001","Revision":"abc","Server":true,"Version":"v1.2.3","MusterVersion":"v1.2.3","BuildDate":"2026-11-01T00:00:00Z"},
		"DebugConfig":{"DNSDomain":"consul.","EnableDebug":false},
		"Member":{"Name":"n1","Addr":"127.0.0.1","Port":8301,"Tags":{"dc":"dc1","role":"consul","segment":""},"Status":1,"ProtocolMin":1,"ProtocolMax":5,"ProtocolCur":2,"DelegateMin":2,"DelegateMax":5,"DelegateCur":4},
		"Meta":{"rack":"r1"},
		"Stats":{"raft":{"term":"2"}}}`)
	expectJSON(t, "version", f.get("/v1/agent/version"), `{"SHA":"abc","BuildDate":"2026-11-01T00:00:00Z","HumanVersion":"1.2.3","FIPS":"","MusterVersion":"v1.2.3"}`)

	// This is how Consul's Go client decodes it.
	var loose map[string]map[string]any
	if err := json.Unmarshal([]byte(f.get("/v1/agent/self")), &loose); err != nil {
		t.Error(err)
	}
}

// The configured Consul version replaces the version of every agent whose version is known.
func TestConsulVersion(t *testing.T) {
	o := &fakeOperator{health: threeServers(true)}
	f := newFixture(t, func(c *Config, d *Deps) { c.ConsulVersion, d.Agent, d.Operator = "1.21.0", &o.fakeAgent, o })
	for path, want := range map[string]string{
		"/v1/agent/self":                `"Version":"1.21.0"`,
		"/v1/agent/version":             `"HumanVersion":"1.21.0"`,
		"/v1/operator/autopilot/health": `"Version":"1.21.0"`,
		"/v1/operator/autopilot/state":  `"Version":"1.21.0"`,
	} {
		body := f.get(path)
		if !strings.Contains(body, want) || strings.Contains(path, "operator") && !strings.Contains(body, `"Version":""`) {
			t.Errorf("%s: %s", path, body)
		}
	}
	if o.health[0].Version != "" {
		t.Errorf("the backend's data was modified: %+v", o.health[0])
	}
}

func TestAgentMembers(t *testing.T) {
	f, _ := newAgentFixture(t)
	for path, want := range map[string]string{
		"/v1/agent/members":                       "n1:1 c1:4",
		"/v1/agent/members?wan=1":                 "n1.dc1:1",
		"/v1/agent/members?wan":                   "n1.dc1:1",
		"/v1/agent/members?filter=Name+==+%22c1":  "",
		"/v1/agent/members?filter=Name==%22c1%22": "c1:4",
	} {
		r := f.do("GET", path, "")
		var got []string
		var members []api.AgentMember
		if r.status == 200 {
			if err := json.Unmarshal([]byte(r.body), &members); err != nil {
				t.Fatal(err)
			}
		} else if want != "" {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
		for _, m := range members {
			got = append(got, m.Name+":"+string(rune('0'+m.Status)))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %q", path, got, want)
		}
	}
}

func TestAgentHost(t *testing.T) {
	f, _ := newAgentFixture(t)
	var h struct {
		Memory         map[string]any
		CPU            []map[string]any
		Host           map[string]any
		Disk           map[string]any
		CollectionTime int64
		Errors         []string
	}
	if err := json.Unmarshal([]byte(f.get("/v1/agent/host")), &h); err != nil {
		t.Fatal(err)
	}
	if len(h.Errors) > 0 {
		t.Logf("this machine hides: %v", h.Errors)
	}
	if h.CollectionTime == 0 || h.Memory["total"] == 0.0 && len(h.Errors) == 0 {
		t.Errorf("host %+v", h)
	}
}

func TestAgentMetrics(t *testing.T) {
	f, _ := newAgentFixture(t)
	var m api.AgentMetrics
	if err := json.Unmarshal([]byte(f.get("/v1/agent/metrics")), &m); err != nil {
		t.Fatal(err)
	}
	has := func(name string) bool {
		for _, g := range m.Gauges {
			if g.Name == name {
				return true
			}
		}
		for _, c := range append(m.Counters, m.Samples...) {
			if c.Name == name {
				return true
			}
		}
		return false
	}
	for _, name := range []string{"muster_build_info", "muster_dns_queries_total", "muster_raft_commit_seconds"} {
		if !has(name) {
			t.Errorf("no %s", name)
		}
	}
	if m.Points == nil || !strings.HasSuffix(m.Timestamp, "+0000 UTC") {
		t.Errorf("points %v, timestamp %q", m.Points, m.Timestamp)
	}
	if text := f.get("/v1/agent/metrics?format=prometheus"); !strings.Contains(text, "# TYPE muster_build_info gauge") {
		t.Errorf("prometheus: %.200s", text)
	}
}

func TestMetricsFormatFollowsAccept(t *testing.T) {
	f, _ := newAgentFixture(t)
	const prometheus2 = "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1"
	for _, c := range []struct{ query, accept, want string }{
		{"", prometheus2, "text/plain"},
		{"", "Application/OpenMetrics-Text", "text/plain"},
		{"", "text/plain; version=0.0.4", "text/plain"},
		{"", "text/plain;version=0.4.0", "text/plain"}, // Consul's spelling
		{"", "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited", "application/vnd.google.protobuf"},
		{"?format=prometheus", "application/json", "text/plain"},
		{"?format=json", prometheus2, "application/json"},
		{"", "*/*", "application/json"},
		{"", "application/json, text/plain, */*", "application/json"},
		{"", "application/openmetrics-text;q=0", "application/json"},
		{"", ";;,", "application/json"},
	} {
		r := f.do("GET", "/v1/agent/metrics"+c.query, "", "Accept: "+c.accept)
		if got := r.header.Get("Content-Type"); r.status != 200 || !strings.HasPrefix(got, c.want) {
			t.Errorf("%q with Accept %q: %d %s, want %s", c.query, c.accept, r.status, got, c.want)
		}
	}
}

func TestAgentLists(t *testing.T) {
	f, a := newAgentFixture(t)
	for _, path := range []string{"/v1/agent/services", "/v1/agent/checks"} {
		expectJSON(t, path, f.get(path), "{}")
	}
	a.set(twoInstances())
	const web1 = `{"ID":"web-1","Service":"web","Tags":["a"],"Meta":{},"Port":80,"Address":"","TaggedAddresses":{},"Weights":{"Passing":1,"Warning":1},"EnableTagOverride":false,`
	expectJSON(t, "services", f.get("/v1/agent/services?filter=Port==80"), `{"web-1":`+web1+`"Datacenter":"dc1"}}`)
	expectJSON(t, "service", f.get("/v1/agent/service/web-1"), web1+`"ContentHash":"`+f.do("GET", "/v1/agent/service/web-1", "").header.Get("X-Consul-ContentHash")+`","Datacenter":"dc1"}`)
	var checks map[string]api.HealthCheck
	if err := json.Unmarshal([]byte(f.get("/v1/agent/checks?filter=Status+!=+passing")), &checks); err != nil {
		t.Fatal(err)
	}
	if len(checks) != 2 || checks["c2"].ServiceID != "web-2" || checks["disk"].Status != "warning" {
		t.Errorf("checks %+v", checks)
	}
}

func TestAgentServiceWaits(t *testing.T) {
	f, a := newAgentFixture(t)
	instances, checks := twoInstances()
	a.set(instances, checks)
	hash := f.do("GET", "/v1/agent/service/web-1", "").header.Get("X-Consul-ContentHash")
	if r := f.do("GET", "/v1/agent/service/web-1?hash=other&wait=5m", ""); r.status != 200 {
		t.Errorf("with another hash: %d %s", r.status, r.body)
	}
	if r := f.do("GET", "/v1/agent/service/web-1?wait=5ms&hash="+hash, ""); r.status != 200 || r.header.Get("X-Consul-ContentHash") != hash {
		t.Errorf("after the wait: %d %s", r.status, r.body)
	}
	answers := make(chan response, 1)
	go func() {
		r, err := f.try(t.Context(), "GET", "/v1/agent/service/web-1?wait=5m&hash="+hash, "")
		if err != nil {
			t.Error(err)
		}
		answers <- r
	}()
	a.set(instances, nil) // checks are not part of the service
	edited := *instances[0]
	edited.Port = 8080
	a.set([]*catalog.Instance{&edited}, nil)
	if r := <-answers; r.header.Get("X-Consul-ContentHash") == hash || !strings.Contains(r.body, `"Port":8080`) {
		t.Errorf("after a change: %d %s", r.status, r.body)
	}
	go func() {
		hash := f.do("GET", "/v1/agent/service/web-1", "").header.Get("X-Consul-ContentHash")
		r, err := f.try(t.Context(), "GET", "/v1/agent/service/web-1?wait=5m&hash="+hash, "")
		if err != nil {
			t.Error(err)
		}
		answers <- r
	}()
	a.set(nil, nil)
	if r := <-answers; r.status != 404 {
		t.Errorf("after its end: %d %s", r.status, r.body)
	}
}

func TestAgentHealth(t *testing.T) {
	f, a := newAgentFixture(t)
	instances, checks := twoInstances()
	maintained := append([]*catalog.Check{{ID: catalog.NodeMaintenance, Status: catalog.Critical}}, checks...)
	tests := []struct {
		path   string
		checks []*catalog.Check
		code   int
		text   string
		shows  int // number of checks in the JSON form
	}{
		{"id/web-1", checks[:1], 200, "passing", 1},
		{"id/web-1", checks, 429, "warning", 2},
		{"id/web-2", checks, 503, "critical", 2},
		{"id/web-1", maintained, 503, "maintenance", 3},
		{"id/web-1", nil, 200, "passing", 0},
		{"id/nope", checks, 404, "ServiceId nope not found", 0},
		{"name/web", checks, 503, "critical", 4},
		{"name/WEB", checks[:1], 200, "passing", 1},
		{"name/web", maintained, 503, "maintenance", 6},
		{"name/nope", checks, 404, "ServiceName nope Not Found", 0},
	}
	for _, tt := range tests {
		a.set(instances, tt.checks)
		path := "/v1/agent/health/service/" + tt.path
		if r := f.do("GET", path+"?format=text", ""); r.status != tt.code || r.body != tt.text {
			t.Errorf("%s: %d %q, want %d %q", path, r.status, r.body, tt.code, tt.text)
		}
		r := f.do("GET", path, "")
		if got := strings.Count(r.body, `"CheckID"`); r.status != tt.code || got != tt.shows {
			t.Errorf("%s: %d with %d checks, want %d with %d: %s", path, r.status, got, tt.code, tt.shows, r.body)
		}
		if strings.HasPrefix(tt.path, "name") != strings.HasPrefix(r.body, "[") {
			t.Errorf("%s: %s", path, r.body)
		}
	}
}

func TestAgentMonitor(t *testing.T) {
	f, a := newAgentFixture(t)
	for query, want := range map[string]string{
		"": "INFO false", "?loglevel=trace": "DEBUG-4 false", "?loglevel=Warn": "WARN false", "?loglevel=err&logjson": "ERROR true",
	} {
		res, err := f.client.Get("http://" + f.Addrs()[0].String() + "/v1/agent/monitor" + query)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{"one\n", "two\n"} {
			a.lines <- []byte(line)
			got := make([]byte, len(line))
			if _, err := res.Body.Read(got); err != nil || string(got) != line {
				t.Errorf("%s: read %q, %v", query, got, err)
			}
		}
		if a.subscribed() != want {
			t.Errorf("%s: asked for %q, want %q", query, a.subscribed(), want)
		}
		if err := res.Body.Close(); err != nil {
			t.Error(err)
		}
		// The handler must end when its client disconnects. Otherwise it would consume the next client's lines.
		testwait.Until(t, "the stream ends", func() bool { return strings.Contains(f.get("/metrics"), "muster_http_requests_in_flight 1\n") })
	}
	if r := f.do("HEAD", "/v1/agent/monitor", ""); r.status != http.StatusOK {
		t.Errorf("HEAD: %d", r.status)
	}
}

func TestMonitorEndsWithTheServer(t *testing.T) {
	f, _ := newAgentFixture(t)
	res, err := f.client.Get("http://" + f.Addrs()[0].String() + "/v1/agent/monitor")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	if n, err := res.Body.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("read %d, %v after the end", n, err)
	}
}

func TestMetricsStreamEndsWithTheServer(t *testing.T) {
	f, _ := newAgentFixture(t)
	req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+f.Addrs()[0].String()+"/v1/agent/metrics/stream", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := f.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if n, err := res.Body.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("read %d, %v", n, err)
	}
	if r := f.metrics; r == nil || res.StatusCode != 200 || res.Header.Get("Content-Type") != "application/json" {
		t.Errorf("status %d, type %q", res.StatusCode, res.Header.Get("Content-Type"))
	}
}

func TestAgentCheckStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeAgent{}
		f := newFixture(t, func(c *Config, d *Deps) { c.Addresses, d.Registrations = nil, a })
		now := time.Now()
		next := now.Add(30 * time.Second)
		a.set(nil, []*catalog.Check{
			{ID: "gone", Status: catalog.Passing}, // deregistered while the list is built
			{ID: "plain", Name: "disk", Type: "script", Interval: "1m0s", Status: catalog.Passing},
			{ID: "web", Name: "web's", Type: "http", Interval: "10s", ServiceID: "web1", ServiceName: "web", Status: catalog.Passing, Notes: "n",
				Condition: "late"},
		})
		a.states = map[string]catalog.CheckState{
			"plain": {Status: catalog.Passing, Since: now.Add(-2 * time.Hour), OrBefore: true},
			"web": {Status: catalog.Critical, Output: "refused", Since: now.Add(-90 * time.Second), Transitions: []catalog.Transition{
				{At: now.Add(-61 * time.Minute), From: catalog.Critical, To: catalog.Passing, Reason: "200 OK"},
				{At: now.Add(-59 * time.Minute), From: catalog.Passing, To: catalog.Warning},
				{At: now.Add(-90 * time.Second), From: catalog.Warning, To: catalog.Critical, Reason: "refused"},
			}},
		}
		a.next = map[string]time.Time{"web": next}
		var got []api.CheckStanding
		if err := json.Unmarshal([]byte(f.get("/v1/agent/checks/standing")), &got); err != nil {
			t.Fatal(err)
		}
		if len(got) != 2 || got[0].CheckID != "plain" || got[1].CheckID != "web" {
			t.Fatalf("listed %+v", got)
		}
		p, w := got[0], got[1]
		if p.Status != "passing" || p.Age != "2h0m0s" || !p.OrBefore || p.Next != nil || p.NextIn != "" || p.LastHour != 0 {
			t.Errorf("plain is %+v", p)
		}
		if w.Status != "critical" || w.Age != "1m30s" || w.Output != "refused" || w.Type != "http" || w.Interval != "10s" ||
			w.ServiceID != "web1" || w.ServiceName != "web" || w.Name != "web's" || w.Notes != "n" || w.Next == nil || !w.Next.Equal(next) || w.LastHour != 2 {
			t.Errorf("web is %+v", w)
		}
		if p.Late || !w.Late {
			t.Errorf("late: plain %v and web %v, want only web", p.Late, w.Late)
		}
		if w.NextIn != "30s" {
			t.Errorf("next in %q", w.NextIn)
		}
		for filter, want := range map[string]string{
			`Status=="critical"`: `"CheckID":"web"`,
			`ServiceName==web`:   `"CheckID":"web"`,
			`Status=="warning"`:  `[]`,
		} {
			if body := f.get("/v1/agent/checks/standing?filter=" + url.QueryEscape(filter)); !strings.Contains(body, want) || strings.Contains(body, "plain") {
				t.Errorf("%s: %s", filter, body)
			}
		}

		var history []api.CheckTransition
		if err := json.Unmarshal([]byte(f.get("/v1/agent/check/web/history")), &history); err != nil {
			t.Fatal(err)
		}
		last := api.CheckTransition{At: history[len(history)-1].At, From: "warning", To: "critical", Reason: "refused"}
		if len(history) != 3 || history[2] != last || !last.At.Equal(now.Add(-90*time.Second)) {
			t.Errorf("history %+v", history)
		}
		a.states["ext/web"] = catalog.CheckState{Status: catalog.Passing, Transitions: []catalog.Transition{{From: catalog.Critical, To: catalog.Passing, Reason: "observed"}}}
		for path, want := range map[string]string{
			"/v1/agent/check/web/history?node=ext":   `"Reason":"observed"`,
			"/v1/agent/check/web/history?node=N1":    `"Reason":"200 OK"`, // this agent's own node
			"/v1/agent/check/other/history?node=ext": `does not observe a check with id "other" on node "ext"`,
		} {
			if r := f.do("GET", path, ""); !strings.Contains(r.body, want) {
				t.Errorf("%s: %d %s", path, r.status, r.body)
			}
		}
		if body := f.get("/v1/agent/check/plain/history"); body != "[]" {
			t.Errorf("no history is %q", body)
		}
		if r := f.do("GET", "/v1/agent/check/none/history", ""); r.status != 404 || !strings.Contains(r.body, `no check with id "none"`) {
			t.Errorf("an unknown check: %d %s", r.status, r.body)
		}
		if r := f.do("PUT", "/v1/agent/check/web/history", ""); r.status != 405 {
			t.Errorf("written: %d", r.status)
		}
	})
}

// A read of the agent's registrations wakes only when its own result changes.
func TestHashBlocking(t *testing.T) {
	for _, c := range []struct {
		path, want string // want is part of the response after the change
		woken      bool   // woken by the change of web-1's port; otherwise by the change of c1's output
	}{
		{"/v1/agent/services", `"Port":8080`, true},
		{"/v1/agent/services?filter=ID==%22web-1%22", `"Port":8080`, true},
		{"/v1/agent/service/web-1", `"Port":8080`, true},
		{"/v1/agent/checks", `"Output":"slow"`, false},
		{"/v1/agent/checks?filter=CheckID==c1", `"Output":"slow"`, false},
	} {
		t.Run(c.path, func(t *testing.T) {
			f, a := newAgentFixture(t)
			instances, checks := twoInstances()
			a.set(instances, checks)
			join := "?"
			if strings.Contains(c.path, "?") {
				join = "&"
			}
			hash := func(r response) string { return r.header.Get("X-Consul-Contenthash") }
			first := f.do("GET", c.path, "")
			if same := f.do("GET", c.path+join+"wait=5ms&hash="+hash(first), ""); hash(first) == "" || hash(same) != hash(first) || same.body != first.body {
				t.Fatalf("the wait passed: %s and %s", first.body, same.body)
			}
			if other := f.do("GET", c.path+join+"wait=5m&hash=other", ""); hash(other) != hash(first) {
				t.Errorf("with another hash: %v", other)
			}
			out := f.begin(t.Context(), c.path+join+"wait=5m&hash="+hash(first))
			web, check := *instances[0], *checks[0]
			web.Port, check.Output = 8080, "slow"
			changed := []*catalog.Instance{&web, instances[1]}
			if c.woken {
				a.set(instances, []*catalog.Check{&check, checks[1], checks[2]})
			} else {
				a.set(changed, checks)
			}
			select {
			case r := <-out:
				t.Fatalf("woken by something else: %+v", r)
			default:
			}
			a.set(changed, []*catalog.Check{&check, checks[1], checks[2]})
			if r := testwait.Receive(t, c.path, out); r.status != 200 || hash(r) == hash(first) || !strings.Contains(r.body, c.want) {
				t.Errorf("woken with %d %s", r.status, r.body)
			}
		})
	}
}

// A read that blocks on a hash ends when the client disconnects, the instance is removed, or the server closes.
func TestHashBlockingEnds(t *testing.T) {
	f, a := newAgentFixture(t)
	a.set(twoInstances())
	f.client.CloseIdleConnections()
	goroutines := runtime.NumGoroutine()
	wait := func(ctx context.Context, path string) <-chan response {
		hash := f.do("GET", path, "").header.Get("X-Consul-Contenthash")
		return f.begin(ctx, path+"?wait=10m&hash="+hash)
	}
	ctx, cancel := context.WithCancel(t.Context())
	gone := wait(ctx, "/v1/agent/services")
	cancel()
	testwait.Receive(t, "cancelled", gone)
	f.client.CloseIdleConnections()
	testwait.Until(t, "end of the handler", func() bool { return runtime.NumGoroutine() <= goroutines })

	removed := wait(t.Context(), "/v1/agent/service/web-2")
	instances, checks := twoInstances()
	a.set(instances[:1], checks)
	if r := testwait.Receive(t, "removed", removed); r.status != 404 {
		t.Errorf("removed: %d %s", r.status, r.body)
	}
	closed := f.begin(t.Context(), "/v1/agent/checks?wait=10m&hash="+f.do("GET", "/v1/agent/checks", "").header.Get("X-Consul-Contenthash"))
	testwait.Until(t, "both are served", func() bool { return strings.Contains(f.metricsText(), "muster_http_requests_in_flight 2") })
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if r := testwait.Receive(t, "closing", closed); r.status != 500 {
		t.Errorf("closing: %+v", r)
	}
}

func (f *fixture) metricsText() string { return f.get("/metrics") }

func TestProfiles(t *testing.T) {
	if testing.Short() {
		t.Skip("records two profiles of a second each")
	}
	t.Parallel()
	f := newFixture(t, func(c *Config, _ *Deps) { c.EnableDebug = true })
	for _, c := range []struct {
		path   string
		status int
		part   string
	}{
		{"/debug/pprof/", 200, "goroutine"},
		{"/debug/pprof/heap", 200, "\x1f\x8b"},
		{"/debug/pprof/goroutine?debug=1", 200, "goroutine profile: total"},
		{"/debug/pprof/profile?seconds=1", 200, "\x1f\x8b"},
		{"/debug/pprof/trace?seconds=0", 200, "go 1."},
		{"/debug/pprof/none", 404, `no profile "none"`},
		{"/debug/pprof/heap%2fx", 404, `no profile "heap/x"`},
		{"/debug/pprof/profile?seconds=601", 400, "seconds: 601 is more than 600"},
		{"/debug/pprof/profile?seconds=-1", 400, "seconds: "},
		{"/debug/vars", 404, "no such endpoint"},
	} {
		if r := f.do("GET", c.path, ""); r.status != c.status || !strings.Contains(r.body, c.part) {
			t.Errorf("%s: %d %.100q", c.path, r.status, r.body)
		}
	}
	if r := f.do("PUT", "/debug/pprof/heap", ""); r.status != 405 {
		t.Errorf("put: %d", r.status)
	}
	for from, status := range map[string]int{"192.0.2.1:1000": 403, "[2001:db8::1]:1": 403, "[::1]:1": 200, "[::ffff:127.0.0.1]:1": 200, "": 403} {
		r := httptest.NewRequest("GET", "http://localhost/debug/pprof/heap", nil)
		r.RemoteAddr = from
		out := httptest.NewRecorder()
		if f.ServeHTTP(out, r); out.Code != status {
			t.Errorf("from %q: %d, want %d", from, out.Code, status)
		}
	}
}

// Without enable_debug, the profile routes do not exist.
func TestProfilesDisabled(t *testing.T) {
	f := newFixture(t, nil)
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof"} {
		if r := f.do("GET", path, ""); r.status != 404 || !strings.HasPrefix(r.body, "no such endpoint") {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
}
