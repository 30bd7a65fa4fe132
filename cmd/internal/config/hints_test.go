package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheHintForSinglePrimary(t *testing.T) {
	const asksForPrimary = `"check": {"interval": "1s", "redis": {"role": "primary"}}`

	for rule, wantHint := range map[string]bool{
		`"exclusive": true, ` + asksForPrimary:                          true,
		`"exclusive": true, "single_primary": true, ` + asksForPrimary:  false,
		`"exclusive": true, "single_primary": false, ` + asksForPrimary: false,
		`"exclusive": true, "lock": "db/leader", ` + asksForPrimary:     false,
		asksForPrimary: false,
		`"exclusive": true, "check": {"interval": "1s", "redis": {"role": "replica"}}`: false,
		`"exclusive": true, "check": {"interval": "1s", "tcp": "127.0.0.1:26379"}`:     false,
	} {
		file := filepath.Join(t.TempDir(), "db.json")
		text := `{"service": {"name": "db", "port": 6379, "tag_rules": [{"tag": "primary", ` + rule + `}]}}`
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}

		_, hints, problems := ValidateWithHints([]string{file})
		hasHint := len(hints) == 1 && strings.Contains(hints[0], "db.json:1:88: service.tag_rules[0].exclusive: ")
		if hasHint != wantHint || len(problems) > 0 {
			t.Errorf("%s: the hints are %q, and the problems %v", rule, hints, problems)
		}
	}
}
