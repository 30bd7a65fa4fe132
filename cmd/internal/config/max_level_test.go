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

// Package maxlevel relies on this to refuse a server whose data is below the lowest level.
func TestAFallbackFromTooLowAMaxLevelSaysThatItLacksTheSettings(t *testing.T) {
	t.Parallel()

	m := newMachine(t, nil)
	m.mustStart(texts{"api.json": `{"service": {"name": "api", "port": 1}}`})
	m.put(texts{"level.json": maxLevelFile(catalog.MinLevel - 1)})

	if got, cfg := m.restart(); got != "fails, then api:1" || !cfg.HasFormerSettings() {
		t.Errorf("the start gives %q, and HasFormerSettings is %t", got, cfg.HasFormerSettings())
	}
}
