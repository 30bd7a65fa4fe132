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
