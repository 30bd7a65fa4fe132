package httpapi

import (
	"strings"
	"syscall"
	"testing"

	"muster/catalog"
	"muster/catalog/httpapi/internal/endpoint"
)

// Each request must make the expected call to the agent. If calls is nil, the request must not reach the agent.
func TestAgentWrites(t *testing.T) {
	f, a := newAgentFixture(t)
	const (
		service = "/v1/agent/service/register"
		check   = "/v1/agent/check/register"
		noMesh  = "belongs to Consul's enterprise features, which muster does not have"
	)
	for _, c := range []struct {
		path, body string
		status     int
		line       string // part of the response body
		calls      []string
	}{
		{service, `{"Name":"web","port":80,"tags":["a"],"check":{"http":"http://x","interval":"10s"}}`, 200, "", []string{"Name:web", "Port:80", "Tags:[a]", "Interval:10s", "} false"}},
		{service + "?replace-existing-checks", `{"Name":"web"}`, 200, "", []string{"service", "} true"}},
		{service + "?replace-existing-checks=false", `{"Name":"web"}`, 200, "", []string{"} false"}},
		{service, `{"ID":"a","Name":"web","Checks":[{"CheckID":"c","TTL":"1m","DeregisterCriticalServiceAfter":"90m"}]}`, 200, "", []string{"ID:c", "TTL:1m0s", "DeregisterCriticalServiceAfter:1h30m0s"}},
		{service, `{"Name":"web","Connect":{"Native":false},"Proxy":{"Mode":""},"Kind":"","Check":{"GRPC":"","TTL":"1s","UDP":null}}`, 200, "", []string{"Name:web", "TTL:1s"}},
		{service, `{"Name":"web","DNS":{"Priority":70000}}`, 200, "", []string{"DNS:0x"}}, // validated by the agent, not here
		{service, `{"Name":"web","DNS":{"TTL":"soon"}}`, 400, "dns.ttl", nil},
		{service, `{"Name":"web","Token":"x","Whatever":{"a":1}}`, 200, "", []string{"Name:web"}},
		{check, `{"Name":"c","script_args":["/bin/true"],"Interval":1000000000,"service_id":"web"}`, 200, "", []string{"Name:c", "Args:[/bin/true]", "Interval:1s", "ServiceID:web"}},

		// A check that has only a name is updated and removed by that name.
		{"/v1/agent/check/pass/up%0A", "", 200, "", []string{`ttl up\n passing`}},
		{"/v1/agent/check/deregister/up%0A", "", 200, "", []string{`deregister check up\n`}},

		// A registration that is meant to have a check must have one.
		{service, `{"Name":"web","Check":{"HTTPS":"/health"}}`, 400, "check.HTTPS: unknown key, so the service would have no check", nil},
		{service, `{"Name":"web","Check":{"Path":"/health","Interval":"1s"}}`, 400, "check.Path", nil},
		{service, `{"Name":"web","Checks":[{"URL":"http://x"}]}`, 400, "checks[0].URL", nil},
		{service, `{"Name":"web","HealthCheck":{"HTTP":"/health"}}`, 400, "HealthCheck: unknown", nil},
		{service, `{"Name":"web","health_check_url":"/health"}`, 400, "health_check_url", nil},
		{service, `{"Name":"web","HTTP":"/health","Check":{}}`, 400, "HTTP: unknown", nil},
		{service, `{"Name":"web","TCP":"x:1","TagRules":[{"Tag":"a","Check":{"TTL":"1s"}}]}`, 400, "TCP: unknown", nil},
		{service, `{"Name":"web","Check":{"HTTP":"/health","Retries":3},"TTL":"1s"}`, 200, "", []string{"HTTP:/health"}},
		{service, `{"Name":"web","Health":{"HTTP":"/health"}}`, 400, "Health: unknown", nil},
		{service, `{"Name":"web","Health":"ok","HTTPS":true,"GRPC":9000}`, 200, "", []string{"Name:web"}},
		{service, `{"Name":"web","Check":{"H2PING":"x:1"}}`, 200, "", []string{"Name:web"}},
		{service, `{"Name":"web","Check":{"Script":"","Shell":"/bin/sh"},"Checks":[],"HealthCheck":{"HTTP":null}}`, 200, "", []string{"Name:web"}},
		{service, `{"Name":"web","Checksum":"1","URL":"http://x","Weights":{"Passing":1,"HTTP":1}}`, 200, "", []string{"Name:web"}},

		{service, `{"Name":"web"`, 400, "body:1:", nil},
		{service, `[]`, 400, "body:1:1", nil},
		{service, `{"Name":7,"Port":"x"}`, 400, "port: wants a number", nil},
		{service, `{"Name":"web","Connect":{"SidecarService":{"Port":1}}}`, 200, "", []string{"Name:web", `{"SidecarService":{"Port":1}}`}},
		{service, `{"Name":"web","Proxy":{"DestinationServiceName":"x"}}`, 200, "", []string{`{"DestinationServiceName":"x"}`}},
		{service, `{"Name":"web","Kind":"connect-proxy","SocketPath":"/s"}`, 200, "", []string{"mesh {connect-proxy /s"}},
		{service, `{"Name":"web","Namespace":"ns"}`, 400, noMesh, nil},
		{service, `{"Name":"web","Check":{"GRPC":"x:1/s","GRPCUseTLS":true,"Interval":"1s"}}`, 200, "", []string{"GRPC:x:1/s", "GRPCUseTLS:true"}},
		{service, `{"Name":"web","Checks":[{"UDP":"x:1","Send":"a","expect":"b","Interval":"1s"},{"OSService":"x","Pid":7}]}`, 200, "", []string{"UDP:x:1", "Send:a", "Expect:b", "OSService:x", "Pid:7"}},
		{service, `{"Name":"web","Checks":[{"TTL":"1s"},{"docker_container_id":"x","Args":["a"]}]}`, 200, "", []string{"TTL:1s", "foreign docker"}},
		{service, `{"Name":"web","Check":{"Interval":"soon"}}`, 400, "check.interval", nil},
		{service + "?replace-existing-checks=perhaps", `{"Name":"web"}`, 400, "replace-existing-checks", nil},
		{check, `{"Name":"c","DNS":"x:53","DNSName":"a.b","dns_type":"MX","DNSRecords":["10 c"],"Interval":"1s"}`, 200, "", []string{"DNS:x:53", "DNSName:a.b", "DNSType:MX", "DNSRecords:[10 c]"}},
		{check, `{"Name":"c","ICMP":"x","Interval":"1s","PidFile":"/p","Hold":true}`, 200, "", []string{"ICMP:x", "PidFile:/p", "Hold:true"}}, // validated by the agent, not here
		{check, `{"Name":"c","HTTP":"http://x","ExpectStatus":"200,401","expect_body":"ok","HTTP2":true}`, 200, "", []string{"ExpectStatus:200,401", "ExpectBody:ok", "HTTP2:true"}},
		{check, `{"Name":"c","File":"/f","MaxAge":"1h","TLSCAFile":"/ca"}`, 200, "", []string{"File:/f", "MaxAge:1h0m0s", "TLSCAFile:/ca"}},
		{check, `{"Name":"c","TCP":"host"}`, 200, "", []string{"foreign tcp"}},
		{check, `{"Name":"c","H2PING":"x:1"}`, 200, "", []string{"foreign h2ping"}},
		{check, `{"Name":"c","Connect":{"a":1},"TTL":"1s"}`, 200, "", []string{"TTL:1s"}}, // Connect is not a key of a check
		{check, `{"Name":"` + strings.Repeat("x", endpoint.MaxJSONBytes) + `"}`, 413, "limit", nil},

		{"/v1/agent/service/deregister/web%2F1", "", 200, "", []string{"deregister web/1"}},
		{"/v1/agent/service/deregister/a/b", "", 200, "", []string{"deregister a/b"}},
		{"/v1/agent/service/deregister/", "", 400, "id is missing", nil},
		{"/v1/agent/check/deregister/service:web", "", 200, "", []string{"deregister check service:web"}},
		{"/v1/agent/check/deregister/a%00b", "", 400, "control character", nil},

		{"/v1/agent/check/pass/c?note=all+good", "", 200, "", []string{`ttl c passing "all good"`}},
		{"/v1/agent/check/warn/c", "", 200, "", []string{`ttl c warning ""`}},
		{"/v1/agent/check/fail/c", "", 200, "", []string{`ttl c critical ""`}},
		{"/v1/agent/check/pass/", "", 400, "id is missing", nil},
		{"/v1/agent/check/update/c", `{"Status":"warning","output":"o"}`, 200, "", []string{`ttl c warning "o"`}},
		{"/v1/agent/check/update/c", `{"Status":"fine"}`, 400, `Status: "fine" is not one of passing, warning, critical`, nil},
		{"/v1/agent/check/update/c", `{}`, 400, `Status: "" is not one of`, nil},
		{"/v1/agent/check/update/c", `{"Status":"maintenance"}`, 400, "not one of", nil},

		{"/v1/agent/maintenance?enable=true&reason=disk+swap", "", 200, "", []string{`maintenance "" true "disk swap"`}},
		{"/v1/agent/maintenance?enable=false", "", 200, "", []string{`maintenance "" false ""`}},
		{"/v1/agent/maintenance?enable=true&expires=10m", "", 200, "", []string{`maintenance "" true "" for 10m0s`}},
		{"/v1/agent/service/maintenance/web-1?enable=true&expires=90s&reason=x", "", 200, "", []string{`maintenance "web-1" true "x" for 1m30s`}},
		{"/v1/agent/service/maintenance/web-1?enable=false&only-drain", "", 200, "", []string{`end drain "web-1"`}},
		{"/v1/agent/maintenance?enable=true&only-drain", "", 400, "only-drain", nil},
		{"/v1/agent/maintenance?enable=true&expires=soon", "", 400, "expires", nil},
		{"/v1/agent/maintenance?enable=true&expires=-1s", "", 400, "expires", nil},
		{"/v1/agent/maintenance?enable=false&expires=1m", "", 400, "expires", nil},
		{"/v1/agent/drain", "", 200, `{"Wait":"31s"}`, []string{`drain "" ""`}},
		{"/v1/agent/drain?service=web-1&reason=new+disk", "", 200, `{"Wait":"31s"}`, []string{`drain "web-1" "new disk"`}},
		{"/v1/agent/maintenance", "", 400, "enable", nil},
		{"/v1/agent/maintenance?enable", "", 400, "enable", nil},
		{"/v1/agent/maintenance?enable=maybe", "", 400, "enable", nil},
		{"/v1/agent/service/maintenance/web-1?enable=true", "", 200, "", []string{`maintenance "web-1" true ""`}},
		{"/v1/agent/service/maintenance/?enable=true", "", 400, "id is missing", nil},

		{"/v1/agent/reload", "", 200, "+2 services, ~1 check", []string{"reload"}},
		{"/v1/agent/leave", "", 200, "", []string{"leave"}},
		{"/v1/agent/join/127.0.0.1", "", 200, "", []string{"join 127.0.0.1 false"}},
		{"/v1/agent/join/%5B::1%5D:8302?wan=1", "", 200, "", []string{"join [::1]:8302 true"}},
		{"/v1/agent/join/", "", 400, "address is missing", nil},
		{"/v1/agent/join/x?wan=maybe", "", 400, "wan", nil},
		{"/v1/agent/force-leave/n2?prune", "", 200, "", []string{"force-leave n2 true false"}},
		{"/v1/agent/force-leave/n2.dc2?wan=true", "", 200, "", []string{"force-leave n2.dc2 false true"}},
		{"/v1/agent/force-leave/", "", 400, "node is missing", nil},
		{"/v1/agent/force-leave/n2?prune=maybe", "", 400, "prune", nil},
	} {
		r := f.do("PUT", c.path, c.body)
		calls := a.lastCall()
		if r.status != c.status || !strings.Contains(r.body, c.line) || c.line == "" && r.body != "" || strings.Contains(r.body, "\n") {
			t.Errorf("%s %.100s: %d %q, want %d %q", c.path, c.body, r.status, r.body, c.status, c.line)
		}
		if c.calls == nil && calls != "" {
			t.Errorf("%s %.100s: reached the agent: %s", c.path, c.body, calls)
		}
		for _, part := range c.calls {
			if !strings.Contains(calls, part) {
				t.Errorf("%s %.100s: the agent got %q, not %q", c.path, c.body, calls, part)
			}
		}
	}
}

func TestRegistrationWarnsOfItsCheck(t *testing.T) {
	f, _ := newAgentFixture(t)
	for _, c := range []struct{ of, body, want string }{
		{"service", `{"Name":"web","Check":{"HTTP":"/health","TLSSkipVerify":true}}`, "speaks plain HTTP"},
		{"check", `{"Name":"c","HTTP":"http://:9090/health","Interval":"1s"}`, "http://HOST:9090/PATH"},
	} {
		r := f.do("PUT", "/v1/agent/"+c.of+"/register", c.body)
		if got := r.header.Get("X-Muster-Warning"); r.status != 200 || !strings.Contains(got, c.want) {
			t.Errorf("%s: %d with the warning %q, want 200 with %q", c.body, r.status, got, c.want)
		}
	}
}

func TestRegistrationWithoutACheckNamesItsUnknownObjects(t *testing.T) {
	const (
		agent    = "/v1/agent/service/register"
		external = "/v1/catalog/register"
		node     = `"Node": "far", "Address": "10.0.0.9", `
	)
	f, a := newAgentFixture(t)
	a.instances, a.checks = twoInstances()

	for _, c := range []struct{ name, path, body, keys string }{
		{"a typo", agent, `{"Name": "shop", "Chek": {"HTTP": "/health"}}`, "Chek"},
		{"the same again", agent, `{"Name": "blog", "Chek": {"HTTP": "/health"}}`, "Chek"},
		{"several keys", agent, `{"Name": "shop", "Cheks": [{"TTL": "1s"}], "Extra": {"a": 1}, "Owner": "me"}`, "Cheks, Extra"},
		{"a line break in the key", agent, `{"Name": "shop", "a\nb": {"TTL": "1s"}}`, `"a\nb"`},
		{"keys without objects", agent, `{"Name": "shop", "Owner": "me", "Aliases": ["a"], "Extra": {}}`, ""},
		{"keys of the mesh", agent, `{"Name": "shop", "Connect": {"Native": true}}`, ""},
		{"the instance keeps a check", agent, `{"ID": "web-1", "Name": "web", "Chek": {"TTL": "1s"}}`, ""},

		{"a typo in the catalog", external, `{` + node + `"Service": {"Service": "db"}, "Chck": {"Name": "up"}}`, "Chck"},
		{"only a node", external, `{` + node + `"Chck": {"Name": "up"}}`, ""},
		{"beside a check", external, `{` + node + `"Service": {"Service": "db"}, "Check": {"Name": "up", "ServiceID": "db"}, "Extra": {"a": 1}}`, ""},
		{"which then stays", external, `{` + node + `"Service": {"Service": "db"}, "Extra": {"a": 1}}`, ""},
	} {
		want := ""
		if c.keys != "" {
			want = "the service has no check, and these unknown keys are ignored: " + c.keys + `. A check goes into "Check"`
		}

		r := f.do("PUT", c.path, c.body)
		if got := r.header.Get("X-Muster-Warning"); r.status != 200 || got != want {
			t.Errorf("%s: %d with the warning %q, want 200 with %q", c.name, r.status, got, want)
		}
	}

	if n := strings.Count(f.log.String(), "keys=Chek "); n != 1 {
		t.Errorf("one typo is logged %d times, want once:\n%s", n, f.log)
	}
}

func TestCatalogRefusesACheckOfUnknownKeys(t *testing.T) {
	f, _ := newAgentFixture(t)

	r := f.do("PUT", "/v1/catalog/register", `{"Node":"n","Address":"10.0.0.1","Check":{"HTTP":"http://x"}}`)
	if r.status != 400 || !strings.Contains(r.body, "HTTP: unknown key") {
		t.Errorf("%d %q, want 400 with the key", r.status, r.body)
	}
}

// The catalog codes of the agent's errors become HTTP statuses.
func TestAgentErrors(t *testing.T) {
	f, a := newAgentFixture(t)
	for code, status := range map[catalog.Code]int{
		catalog.Invalid: 400, catalog.Denied: 403, catalog.NotFound: 404, catalog.Conflict: 409, catalog.Unavailable: 500, catalog.Internal: 500,
	} {
		a.failure = catalog.Errorf(code, "why it is so")
		for _, path := range []string{
			"/v1/agent/service/register", "/v1/agent/service/deregister/x", "/v1/agent/service/maintenance/x?enable=true",
			"/v1/agent/check/register", "/v1/agent/check/deregister/x", "/v1/agent/check/pass/x", "/v1/agent/maintenance?enable=1",
			"/v1/agent/reload", "/v1/agent/leave", "/v1/agent/join/x", "/v1/agent/force-leave/x",
		} {
			r := f.do("PUT", path, "{}")
			if r.status != status || (code != catalog.Internal) != strings.Contains(r.body, "why it is so") {
				t.Errorf("%s: %s became %d %q", path, code, r.status, r.body)
			}
		}
	}
}

func TestAgentMethods(t *testing.T) {
	f, a := newAgentFixture(t)
	a.set(twoInstances())
	for _, rt := range f.routesUnder("/v1/agent/") {
		path := strings.NewReplacer("{id}", "web-1", "{name}", "web", "{address}", "x", "{node}", "x").Replace(rt.Template)
		for _, method := range []string{"GET", "POST", "PUT", "DELETE"} {
			if _, known := rt.Methods[method]; known {
				continue
			}
			// GET service/register is not a lookup of the ID "register", because literal paths take precedence.
			if r := f.do(method, path, ""); r.status != 405 || r.header.Get("Allow") == "" {
				t.Errorf("%s %s: %d %q", method, path, r.status, r.body)
			}
		}
	}
	for _, path := range []string{
		"/v1/agent/monitor?loglevel=loud", "/v1/agent/monitor?logjson=x", "/v1/agent/metrics?format=xml", "/v1/agent/members?wan=x",
		"/v1/agent/services?filter=Nope==1", "/v1/agent/checks?filter=Nope==1", "/v1/agent/members?filter=((", "/v1/agent/service/",
		"/v1/agent/service/web-1?hash=x&wait=soon", "/v1/agent/health/service/id/", "/v1/agent/health/service/name/",
	} {
		if r := f.do("GET", path, ""); r.status != 400 || strings.Contains(r.body, "\n") {
			t.Errorf("%s: %d %q", path, r.status, r.body)
		}
	}
	if r := f.do("GET", "/v1/agent/service/nope", ""); r.status != 404 || !strings.Contains(r.body, "unknown service ID") {
		t.Errorf("unknown service: %d %q", r.status, r.body)
	}
}

// A mistyped address is registered, as in Consul, and logged once.
func TestMistypedAddressIsLogged(t *testing.T) {
	f := newFixture(t, nil)
	for range 2 {
		if r := f.do("PUT", "/v1/catalog/register", `{"Node": "far", "Address": "10.0.0.9", "Service": {"Service": "web", "Address": "10.0.0.256"}}`); r.status != 200 {
			t.Fatal(r.status, r.body)
		}
	}
	if n := strings.Count(f.log.String(), "its address is mistyped"); n != 1 {
		t.Errorf("logged %d times, want once:\n%s", n, f.log)
	}
}

func TestRefusedMaintenanceWarns(t *testing.T) {
	f, _ := newAgentFixture(t)
	for path, want := range map[string]string{
		"service/maintenance/refused?enable=true":  "DNS follows this change",
		"service/maintenance/refused?enable=false": "maintenance has not ended",
		"drain?service=refused":                    "DNS follows this change",
	} {
		r := f.do("PUT", "/v1/agent/"+path, "")
		warning := r.header.Get("X-Muster-Warning")
		if r.status != 200 || !strings.HasPrefix(warning, want) || !strings.HasSuffix(warning, "ACL not found") {
			t.Errorf("%s: %d, warning %q", path, r.status, warning)
		}
	}
}

func TestUnsavedChangeWarns(t *testing.T) {
	f, a := newAgentFixture(t)
	for _, unsaved := range []error{nil, syscall.ENOSPC} {
		a.mu.Lock()
		a.unsaved = unsaved
		a.mu.Unlock()
		for _, path := range []string{"service/deregister/a", "check/deregister/c", "maintenance?enable=true"} {
			r := f.do("PUT", "/v1/agent/"+path, "")
			if warning := r.header.Get("X-Muster-Warning"); r.status != 200 || strings.Contains(warning, "may undo") != (unsaved != nil) {
				t.Errorf("%s, unsaved %v: %d, warning %q", path, unsaved, r.status, warning)
			}
		}
	}
}
