package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestValidateAndTheStartAgreeOnNodeNames(t *testing.T) {
	for name, want := range map[string]string{
		"web 1":                  `a.json:1:15: node_name: the name "web 1" contains a space`,
		"rack/1":                 `a.json:1:15: node_name: the name "rack/1" contains a space, a slash`,
		strings.Repeat("x", 129): "a.json:1:15: node_name: the name is longer than 128 bytes",

		// DNS lacks these, but an agent starts with them.
		"web:1":                  "",
		"büro":                   "",
		strings.Repeat("x", 128): "",
	} {
		text := fmt.Sprintf(`{"node_name": %q}`, name)
		_, problems := Validate([]string{write(t, file{"a.json", text})})
		_, _, err := loadText(t, true, text)

		if got := problems.Join("; "); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%.20s: validate says %q, want %q", name, got, want)
		}
		if !strings.Contains(fmt.Sprint(err), want) || (err == nil) != (want == "") {
			t.Errorf("%.20s: the start says %v, want %q", name, err, want)
		}
	}
}
