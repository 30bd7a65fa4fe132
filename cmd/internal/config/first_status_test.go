package config

import (
	"slices"
	"strings"
	"testing"

	"muster/catalog"
)

func TestUnknownFirstStatusIsCritical(t *testing.T) {
	const check = `{"name": "c", "ttl": "1m",` + "\n" + `"status": "failing"}`

	for key, text := range map[string]string{
		"service.check":         `{"service": {"name": "web", "check": ` + check + `}}`,
		"services[0].checks[0]": `{"services": [{"name": "web", "checks": [` + check + `]}]}`,
		"check":                 `{"check": ` + check + `}`,
		"checks[0]":             `{"checks": [` + check + `]}`,
	} {
		cfg, _, err := loadText(t, true, text)
		if err != nil {
			t.Errorf("%s: %v", key, err)
			continue
		}

		checks := cfg.Checks
		for _, s := range cfg.Services {
			checks = append(checks, s.Normalize().Checks...)
		}
		if len(checks) != 1 || checks[0].Status != catalog.Critical {
			t.Errorf("%s: got the checks %+v, want a critical one", key, checks)
		}

		want := "a.json:2:11: " + key + `.status: "failing" is unknown, so the check starts as critical`
		if !slices.ContainsFunc(cfg.Warnings, func(w string) bool { return strings.Contains(w, want) }) {
			t.Errorf("%s: the warnings %q lack %q", key, cfg.Warnings, want)
		}
	}
}
