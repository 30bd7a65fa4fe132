package config

import (
	"strings"
	"testing"
)

func TestValuesThatTheEnrolmentOverrides(t *testing.T) {
	const secret = "c2VjcmV0c2VjcmV0c2VjcmV0"
	for _, row := range []struct {
		name, early, late string
		want              string // the start of the only warning, without the directory
	}{
		{"the domain", `{"domain": "example"}`, `{}`, "99-local.json:1:12: domain: has no effect, because enrolment.json:1:12 is read later"},
		{"a value that is also the default", `{"ui": false}`, `{}`, "99-local.json:1:8: ui: has no effect"},
		{"a token", `{"acl": {"tokens": {"agent": "` + secret + `"}}}`, `{}`, "99-local.json:1:30: acl.tokens.agent: has no effect"},
		{"the gossip key", `{"encrypt": "` + secret + `"}`, `{}`, "99-local.json:1:13: encrypt: has no effect"},

		{"the same values", `{"domain": "Consul.", "server": false, "acl": {"enabled": true}}`, `{}`, ""},
		{"a list, to which files add", `{"retry_join": ["10.0.0.2"]}`, `{}`, ""},
		{"a key that the enrolment does not set", `{"log_level": "debug"}`, `{}`, ""},
		{"a value that a later file sets again", `{"ui": false}`, `{"ui": false}`, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := enrolled{}.files(t, file{"99-local.json", row.early}, file{"site.json", row.late})
			warnings, problems := Validate([]string{dir})
			if len(problems) > 0 {
				t.Fatal(problems)
			}

			got := strings.ReplaceAll(strings.Join(warnings, "\n"), dir+"/", "")
			if (got == "") != (row.want == "") || !strings.HasPrefix(got, row.want) || len(warnings) > 1 {
				t.Errorf("validate warns %q, want %q", got, row.want)
			}
			if strings.Contains(got, "secret") || strings.Contains(got, secret) {
				t.Errorf("the warning shows a secret: %s", got)
			}
		})
	}
}
