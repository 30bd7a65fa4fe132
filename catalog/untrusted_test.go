package catalog

import (
	"strings"
	"testing"
)

func TestHideURLTokens(t *testing.T) {
	for text, want := range map[string]string{
		"HTTP GET http://a/?token=s3: 200 OK":       "HTTP GET http://a/?token=<hidden>: 200 OK",
		`Post "http://a/?x=1&Token=a:b&y=2": EOF`:   `Post "http://a/?x=1&Token=<hidden>&y=2": EOF`,
		"http://a/?%74oken=s3&access_token=s4#part": "http://a/?%74oken=<hidden>&access_token=<hidden>#part",
		"http://a/?next=/b?token=s3":                "http://a/?next=/b?token=<hidden>",
		"http://a/?token=<hidden>":                  "http://a/?token=<hidden>",
		"http://a/?tokens=3&token=":                 "http://a/?tokens=3&token=",
	} {
		if got := HideURLTokens(text); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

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
