package catalog

import (
	"strings"
	"testing"
)

func TestPatternIsBounded(t *testing.T) {
	for text, ok := range map[string]bool{
		"":                       true,
		"^web-(a|b)*$":           true,
		"a{1000}":                true,
		"(a{100}){100}":          false,
		"((a{10}){10}){10}{10}":  false,
		"(?:x{0,1000}){0,1000}":  false,
		strings.Repeat("(", 512): false,
		strings.Repeat("a", 513): false,
		`\pL+`:                   true,
		"[^-]":                   true,
	} {
		if _, err := CompilePattern("p", text); (err == nil) != ok {
			t.Errorf("%.40q: %v", text, err)
		}
	}
}
