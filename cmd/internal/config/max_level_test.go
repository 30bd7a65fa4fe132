package config

import (
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
)

func maxLevelFile(level int) string { return fmt.Sprintf(`{"max_level": %d}`, level) }

func TestMaxLevelBelowTheLowestLevelIsRefused(t *testing.T) {
	for level, refused := range map[int]bool{
		0:                    false,
		1:                    true,
		catalog.MinLevel - 1: true,
		catalog.MinLevel:     false,
		catalog.MinLevel + 1: false,
	} {
		_, _, err := loadText(t, true, maxLevelFile(level))

		want := fmt.Sprintf("a.json:1:15: max_level: %d is too low", level)
		if refused && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("level %d: error %v, want %q", level, err, want)
		}
		if !refused && err != nil {
			t.Errorf("level %d: %v", level, err)
		}
	}
}

func TestOnlyAClientFallsBackFromTooLowAMaxLevel(t *testing.T) {
	t.Parallel()

	for role, want := range map[string]string{
		`{"server": true, "retry_join": ["10.0.0.2"]}`: "fails, then no start",
		`{"retry_join": ["10.0.0.2"]}`:                 "fails, then api:1",
	} {
		m := newMachine(t, nil)
		m.mustStart(texts{"role.json": role, "api.json": `{"service": {"name": "api", "port": 1}}`})
		m.put(texts{"level.json": maxLevelFile(catalog.MinLevel - 1)})

		if got, _ := m.restart(); got != want {
			t.Errorf("%s: the start %s, want %q", role, got, want)
		}
	}
}
