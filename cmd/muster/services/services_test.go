package services

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

var program = console.Program{Commands: Commands}

func TestServicesRegisterAndDeregister(t *testing.T) {
	dir := consoletest.WriteFiles(t, map[string]string{
		"web.json":  `{"services": [{"name": "web", "id": "w1", "port": 80, "check": {"ttl": "30s"}}, {"name": "db"}]}`,
		"web.hcl":   "service {\n  name = \"web\"\n  check { script = \"true\" interval = \"10s\" }\n}\nenable_local_script_checks = true",
		"none.json": `{"datacenter": "dc1"}`,
		"bad.json":  `{"service": {"nam": "web"}}`,
	})
	at := func(name string) string { return filepath.Join(dir, name) }
	const gone = "PUT /v1/agent/service/deregister/"
	for _, e := range []consoletest.Example{
		{Args: "services deregister -id w/1", Responses: map[string]string{gone + "w%2F1": "200 "}, Requests: gone + "w%2F1", Stdout: "Deregistered service: w/1\n"},
		{Args: "services deregister " + at("web.json"), Responses: map[string]string{gone + "w1": "200 ", gone + "db": "200 "}, Requests: gone + "w1\n" + gone + "db",
			Stdout: "Deregistered service: w1\nDeregistered service: db\n"},
		{Args: "services deregister " + at("web.json"), Responses: map[string]string{gone + "w1": "404 no service with id \"w1\""}, Requests: gone + "w1",
			Code: 1, Stderr: `deregister service "w1" (0 of 2 are gone): the agent answered 404: no service with id "w1"`},
		{Args: "services register " + at("web.hcl"), Responses: map[string]string{"PUT /v1/agent/service/register": "200 "},
			Requests: `PUT /v1/agent/service/register <- {"ID":"","Name":"web","Tags":null,"Address":"","Port":0,"Ports":null,"TaggedAddresses":null,"Meta":null,"Weights":null,` +
				`"EnableTagOverride":false,"DNS":null,"Locality":null,"Guard":null,"Check":{"Args":["/bin/sh","-c","true"],"Interval":10000000000},"Checks":null,"TagRules":[]}`,
			Stdout: "Registered service: web\n", Stderr: "Warning: " + at("web.hcl") + `:3:11: service.check.script: is "args" now`},
		{Args: "services register " + at("none.json"), Code: 1, Stderr: "no service is defined in"},
		{Args: "services register " + at("bad.json"), Code: 1, Stderr: `bad.json:1:14: service.nam: unknown key, did you mean "name"?`},
	} {
		e.Check(t, program)
	}
	agent := consoletest.NewAgent(t, map[string]string{"PUT /v1/agent/service/register": "200 "})
	for args, want := range map[string][]string{
		"services register -name web -id w1 -port 80 -address 10.0.0.1 -tag a,b -tag c -meta k=v=w": {
			`"ID":"w1","Name":"web","Tags":["a,b","c"],"Address":"10.0.0.1","Port":80,`, `"Meta":{"k":"v=w"}`},
		"services register " + at("web.hcl"):  {`"Name":"web"`, `"Args":["/bin/sh","-c","true"]`},
		"services register " + at("web.json"): {`"ID":"w1"`, `"TTL":30000000000`, `"Name":"db"`},
	} {
		agent.Requests = nil
		_, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.Addr}, consoletest.SplitArgs(args)...)
		asked := strings.Join(agent.Requests, "\n")
		for _, part := range want {
			if code != 0 || !strings.Contains(asked, part) {
				t.Errorf("%s: exit code %d, stderr %q, asked %s, want %s", args, code, stderr, asked, part)
			}
		}
	}
}

func TestRegisterPrintsAWarningOnce(t *testing.T) {
	dir := consoletest.WriteFiles(t, map[string]string{
		"web.json": `{"service": {"name": "web", "port": 80, "check": {"http": "http://:80/"}}}`,
	})
	check := catalog.CheckDefinition{HTTP: "http://:80/"}

	for fromAgent, want := range map[string]int{check.Warnings()[0].Error(): 1, "the disk is full": 2} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(api.WarningHeader, fromAgent)
		}))
		t.Cleanup(agent.Close)

		env := map[string]string{"MUSTER_HTTP_ADDR": agent.URL}
		_, stderr, _ := consoletest.Run(t, program, "", env, "services", "register", filepath.Join(dir, "web.json"))
		if strings.Count(stderr, "Warning:") != want {
			t.Errorf("got %q, want %d warnings", stderr, want)
		}
	}
}
