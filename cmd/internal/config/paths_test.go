package config

import (
	"strings"
	"testing"
)

func TestAPathInAnotherFileThanItsService(t *testing.T) {
	check := file{"a.json", `{"check": {"id": "health", "service_id": "web", "http": "/health", "interval": "1s"}}`}
	for name, row := range map[string]struct{ service, want string }{
		"the service has a port":       {`{"service": {"name": "web", "port": 80}}`, ""},
		"the service may come by HTTP": {`{}`, ""},
		"the service has no port":      {`{"service": {"name": "web"}}`, `a.json:1:57: check.http: "/health" is only a path, and service "web" has no port`},
	} {
		_, problems := Validate([]string{write(t, check, file{"b.json", row.service})})

		got := problems.Join("\n")
		if (got == "") != (row.want == "") || !strings.Contains(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestASecretForAServiceInNoFileGetsAWarning(t *testing.T) {
	for _, c := range []struct {
		name, keys, service string
		warns               bool
	}{
		{"a path and a body", `"http": "/", "body": "x"`, `{}`, true},
		{"its service is in a file", `"http": "/", "body": "x"`, `{"service": {"name": "web", "port": 80}}`, false},
		{"a whole URL", `"http": "http://192.0.2.1/", "body": "x"`, `{}`, false},
		{"no secret", `"http": "/"`, `{}`, false},
	} {
		check := file{"a.json", `{"check": {"id": "health", "service_id": "web", ` + c.keys + `}}`}
		warnings, _ := Validate([]string{write(t, check, file{"b.json", c.service})})

		if strings.Contains(strings.Join(warnings, "\n"), "may send a secret") != c.warns {
			t.Errorf("%s: the warnings are %q, want one about the secret: %t", c.name, warnings, c.warns)
		}
	}
}
