package doctor

import (
	"strings"
	"testing"
)

func TestEvaluateReload(t *testing.T) {
	type stats = map[string]string
	for _, c := range []struct {
		stats stats
		level Level
		text  string
	}{
		{nil, Skip, "does not tell"},
		{stats{"mistakes": "0"}, OK, "present config files"},
		{stats{"mistakes": "0", "changed_files": "a.json"}, Warn, "changed since the last reload: a.json"},
		{stats{"mistakes": "0", "changed_files": "a.json", "next_mistake": "a.json:1:2"}, Fail, "a.json:1:2"},
		{stats{"mistakes": "2", "first_mistake": "a.json:1:2"}, Fail, "2 mistakes: a.json:1:2"},
	} {
		if got := evaluateReload(c.stats); len(got) != 1 || got[0].Level != c.level || !strings.Contains(got[0].Text, c.text) {
			t.Errorf("%v: %v, want %s %s", c.stats, got, c.level, c.text)
		}
	}
}
