package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBareDefinitionIsOneMistake(t *testing.T) {
	const service, check = `the outer "service" is missing`, `the outer "check" is missing`
	for text, want := range map[string]string{
		`{"name": "web", "port": 80}`:                        service,
		"name = \"web\"\nport = 80\n":                        service,
		`{"ID": "w", "Name": "web", "Check": {"TTL": "5s"}}`: service,
		`{"name": "disk", "ttl": "5s"}`:                      check,
		`{"port": {"dns": 53}}`:                              `did you mean "ports"`,
		`{"name": "n1", "log_level": "info"}`:                "name: unknown key",
		`{"service": {"name": "web"}, "id": "w"}`:            "id: unknown key",
	} {
		file := filepath.Join(t.TempDir(), "web.json")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		_, problems := Validate([]string{file})
		if len(problems) != 1 || !strings.Contains(problems[0].Error(), want) {
			t.Errorf("%s: the mistakes are %q, want only %q", text, problems, want)
		}
	}
}
