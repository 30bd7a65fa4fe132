package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
)

func TestDefinitionsFromFiles(t *testing.T) {
	dir := write(t,
		file{"1.json", `{"service": {"name": "api", "port": 80, "check": {"tcp": "127.0.0.1:80", "interval": "1s"}}, "check": {"name": "disk", "ttl": "1m"}}`},
		file{"2.json", `{"services": [{"id": "api-2", "Name": "api", "checks": [{"CheckID": "up", "http": "http://127.0.0.1/", "interval": "2s"}]}],
			"checks": [{"id": "load", "args": ["true"], "interval": "5s"}], "enable_local_script_checks": true}`},
		file{"3.json", `{"service": {"name": "db"}, "services": []}`},
	)
	opts := onHost("10.0.0.5")
	opts.Dev, opts.Paths = true, []string{dir}
	c, err := Load(opts)
	if err != nil {
		t.Fatal(err)
	}
	services := []catalog.ServiceDefinition{
		{Name: "api", Port: 80, Check: &catalog.CheckDefinition{TCP: "127.0.0.1:80", Interval: time.Second}},
		{ID: "api-2", Name: "api", Checks: []catalog.CheckDefinition{{ID: "up", HTTP: "http://127.0.0.1/", Interval: 2 * time.Second}}},
		{Name: "db"},
	}
	checks := []catalog.CheckDefinition{{Name: "disk", TTL: time.Minute}, {ID: "load", Args: []string{"true"}, Interval: 5 * time.Second}}
	if !reflect.DeepEqual(c.Services, services) || !reflect.DeepEqual(c.Checks, checks) {
		t.Errorf("services %+v\nchecks %+v", c.Services, c.Checks)
	}
}

func TestExactRepeatsAreWarnings(t *testing.T) {
	opts := onHost("10.0.0.5")
	opts.Dev, opts.Paths = true, []string{write(t,
		file{"a.json", `{"service": {"name": "api", "port": 80, "check": {"ttl": "1m"}, "port": 80}, "check": {"name": "up", "ttl": "1m"},
"node_meta": {"a": "1", "b": "2", "a": "1"}, "recursors": ["192.0.2.53"], "recursors": [ "192.0.2.53" ]}`},
		file{"b.hcl", "service { id = \"api\", name = \"api\", port = 80, check { ttl = \"60s\" } }\ncheck { name = \"up\", ttl = \"1m\" }"},
	)}
	c, err := Load(opts)
	if err != nil || len(c.Services) != 1 || len(c.Checks) != 1 || len(c.DNS.Recursors) != 1 {
		t.Fatalf("services %v, checks %v, recursors %v, error %v", c.Services, c.Checks, c.DNS.Recursors, err)
	}
	got := strings.ReplaceAll(strings.Join(c.Warnings, "\n"), opts.Paths[0]+"/", "")
	for _, want := range []string{
		"a.json:1:65: service.port: is given twice with the same value, first at 1:29",
		"node_meta.a: is given twice with the same value",
		"recursors: is given twice with the same value",
		`b.hcl:1:16: service.id: "api" has the same definition at a.json:1:22; remove one of them`,
		`check.name: "up" has the same definition at a.json:1:`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestWarningsOfChecks(t *testing.T) {
	for _, c := range []struct{ name, check, want string }{
		{"a path", `"http": "/health"`, ""},
		{"a whole URL", `"http": "https://[::1]:9090/health", "tls_skip_verify": true`, ""},
		{"no host", `"http": "http://:9090/health"`, "a.json:2:9: service.check.http: a URL without a host probes loopback"},
		{"a path with tls_skip_verify", `"http": "/health", "tls_skip_verify": true`, "for HTTPS write a whole URL"},
		{"or with another key of TLS", `"http": "/health", "tls_server_name": "web"`, "for HTTPS write a whole URL"},
	} {
		dir := write(t, file{"a.json", `{"service": {"name": "web", "port": 80, "check": {` + "\n" + c.check + "}}}"})
		warnings, problems := Validate([]string{dir})

		got := strings.Join(warnings, "\n")
		if len(problems) > 0 || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: problems %v and warnings %q, want only the warning %q", c.name, problems, got, c.want)
		}
	}
}

func TestDefinitionProblems(t *testing.T) {
	for _, c := range []struct {
		name  string
		files []file
		want  []string
	}{
		{"of a service", []file{{"a.json", "{\"service\": {\n  \"name\": \"my api\",\n  \"port\": 70000,\n  \"checks\": [{\"ttl\": \"1m\"}, {\"http\": \"x\",\n  \"interval\": \"1ms\"}]}}"}}, []string{
			`a.json:3:11: service.port: port 70000 is outside 0..65535`,
			`a.json:4:38: service.checks[1].http: "x" is not an http:// or https:// URL with a host, or a path that begins with a slash`,
			`a.json:5:15: service.checks[1].interval: 1ms is less than the minimum, 100ms`}},
		{"beside a key that is misspelt", []file{{"a.json", `{"service": {"name": "my api", "check": {"htpp": "x", "interval": "1ms"}}}`}}, []string{
			`a.json:1:42: service.check.htpp: unknown key, did you mean "http"?`}},
		{"of a check", []file{{"a.json", `{"checks": [{"ttl": "1m"}, {"name": "c"}]}`}}, []string{
			"a.json:1:13: checks[0].name: a check needs a name or an id",
			"a.json:1:28: checks[1]: does not say what to probe: set one of http, tcp, udp, grpc, dns, icmp, postgres, mysql, redis, ttl, args, os_service, file, alias_service, alias_node"}},
		{"kind that is missing is reported once", []file{{"a.json", `{"check": {"name": "c", "docker_container_id": "f972", "shell": "/bin/sh", "interval": "1s"}}`}}, []string{
			`a.json:1:25: check.docker_container_id: write "args": ["docker", "exec", CONTAINER, COMMAND...], or probe the container by http or tcp`}},
		{"same service id in two files", []file{{"a.json", `{"service": {"name": "api", "check": {"ttl": "1m"}}}`}, {"b.json", "{\"services\": [{\"name\": \"x\"},\n{\"name\": \"y\", \"id\": \"api\", \"check\": {\"ttl\": \"1m\"}}]}"}}, []string{
			`b.json:2:21: services[1].id: service id "api" is already used at a.json:1:22`}},
		{"same service id, one of them broken", []file{{"a.json", `{"service": {"name": "api", "port": "x"}, "services": [{"id": "api", "name": "b"}]}`}}, []string{
			`a.json:1:37: service.port: wants a number, has a string`,
			`a.json:1:63: services[0].id: service id "api" is already used at a.json:1:22`}},
		{"same check id", []file{{"a.json", `{"check": {"id": "up", "ttl": "1m"}, "services": [{"name": "api", "check": {"ttl": "1m"}},
			{"name": "b", "checks": [{"id": "up", "ttl": "1m"}, {"id": "service:api", "ttl": "1m"}]}], "checks": [{"name": "up", "ttl": "2m"}]}`}}, []string{
			`a.json:1:18: check.id: check id "up" is already used at a.json:2:36`,
			`a.json:2:63: services[1].checks[1].id: check id "service:api" is already used at a.json:1:76`,
			`a.json:2:115: checks[0].name: check id "up" is already used at a.json:2:36`}},
		{"same check id within a service is reported once", []file{{"a.json", `{"service": {"name": "api", "check": {"ttl": "1m"}, "checks": [{"id": "x", "ttl": "1m"}, {"id": "x", "ttl": "1m"}]}}`}}, []string{
			`a.json:1:97: service.checks[1].id: check id "x" is already used by checks[0]`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := write(t, c.files...)
			_, problems := Validate([]string{dir})
			if got := lines(dir, problems.Join("\n")); !slices.Equal(got, c.want) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
		})
	}
}

// Validate does not require what flags or the machine can supply.
func TestValidateAsksForNoFlags(t *testing.T) {
	dir := write(t, file{"a.json", `{"service": {"name": "api", "connect": {"native": true}}, "ui_dir": "/does/not/exist"}`})
	warnings, problems := Validate([]string{dir})
	if problems != nil || !slices.Equal(warnings, []string{"Consul's keys without effect in muster: service.connect"}) {
		t.Errorf("problems %v, warnings %q", problems, warnings)
	}
}

func TestTheExampleIsValid(t *testing.T) {
	if warnings, problems := Validate([]string{"../../../contrib/example"}); problems != nil || warnings != nil {
		t.Errorf("problems %v, warnings %v", problems, warnings)
	}
}

func TestScriptOfATagRuleIsLocated(t *testing.T) {
	_, problems := built([]byte(`{"service": {"name": "db", "check": {"ttl": "1m"}, "tag_rules": [
		{"tag": "leader", "lock": "db/leader"}, {"tag": "primary", "check": {"args": ["true"], "interval": "1s"}}]}}`))
	if len(problems) != 1 || !strings.Contains(problems[0].Error(), "service.tag_rules[1].check.args: script checks are off") {
		t.Errorf("problems: %v", problems)
	}
}

func TestTargetsAndDataOfChecks(t *testing.T) {
	for keys, want := range map[string]string{
		`tcp = "localhost:https"`:            "",
		`tcp = "localhost:80o"`:              "neither a number nor a name",
		`tcp = "db:https", observers = 3`:    "write its number",
		`udp = ":53", send = "\x01\xc3\xa9"`: "",
		`udp = ":53", send = "\x01\xff"`:     "check.send: has an escape for a byte above 127",
	} {
		got := validateText(`check { name = "c", interval = "1s", ` + keys + ` }`).sorted().Join("; ")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", keys, got, want)
		}
	}
}
