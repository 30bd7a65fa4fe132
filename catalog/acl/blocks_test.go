package acl

import (
	"runtime"
	"strings"
	"testing"
)

func TestNewPolicyWithManyLabels(t *testing.T) {
	for rules, want := range map[string]string{
		`key "a" { policy = "read" } operator = "read" key "b" { policy = "read" }`: "",
		"key " + strings.Repeat("a ", 100) + "{}":                                   "1:35: a block has too many labels",
		"key " + strings.Repeat(`"a" /**/ `, 100) + "{}":                            "too many labels",
		"namespace " + strings.Repeat("a ", 100) + "{}":                             "too many labels",
	} {
		_, err := Tables{}.policyChange(Policy{Name: "p", Rules: rules}, false)
		if (err == nil) != (want == "") || err != nil && (CodeOf(err) != Invalid || !strings.Contains(err.Error(), want)) {
			t.Errorf("%.40s: %v, want %q", rules, err, want)
		}
	}
}

// Earlier releases accepted these policies. They keep their meaning, and take memory in proportion to their size.
func TestStoredPolicyWithLongPaths(t *testing.T) {
	for _, rules := range []string{
		`key "a" { policy = "read" sentinel ` + strings.Repeat("a ", 8000) + "{} }",
		`key "` + strings.Repeat("a", 16000) + `" { policy = "read" sentinel = [` + strings.Repeat("1,", 8000) + "] }",
	} {
		var before, after runtime.MemStats
		p := Policy{Rules: rules}
		runtime.ReadMemStats(&before)
		p.compile("p")
		runtime.ReadMemStats(&after)
		if p.err != nil || len(p.rules) != 1 || p.rules[0].Level != Read {
			t.Errorf("%.40s: %d rules, %v", rules, len(p.rules), p.err)
		}
		if took := (after.TotalAlloc - before.TotalAlloc) >> 20; took > 40 {
			t.Errorf("%.40s: took %d MiB", rules, took)
		}
	}
}
