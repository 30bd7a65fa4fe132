package config

import (
	"strings"
	"testing"
)

func TestTheServiceOfTheServersIsSkipped(t *testing.T) {
	const web = `service { name = "web" }`

	for _, c := range []struct {
		name, text string
		services   int // beside web
		warning    string
	}{
		{"as in Nomad's examples", `service { name = "consul" }`, 0, "a.hcl:1:18: service.name: muster itself lists"},
		{"with its ID", `service { name = "consul", id = "consul" }`, 0, "this service and its checks are skipped"},
		{"with a script", `service { name = "consul", check { args = ["true"], interval = "1s" } }`, 0, "are skipped"},
		{"a check of it", `check { id = "c", service_id = "consul", http = "/v1/status/leader" }`, 0, "this check is skipped"},
		{"another ID works as before", `service { name = "consul", id = "consul-ui" }`, 1, ""},
	} {
		dir := write(t, file{"a.hcl", c.text}, file{"b.hcl", web})
		cfg, err := Load(LoadOptions{Paths: []string{dir}, Dev: true})
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}

		if len(cfg.Services) != 1+c.services || len(cfg.Checks) != 0 {
			t.Errorf("%s: the agent gets %d services and %d checks", c.name, len(cfg.Services), len(cfg.Checks))
		}

		warnings := strings.Join(cfg.Warnings, "\n")
		if !strings.Contains(warnings, c.warning) || strings.Contains(warnings, "skipped") != (c.warning != "") {
			t.Errorf("%s: the warnings are %q, want %q", c.name, warnings, c.warning)
		}
	}
}
