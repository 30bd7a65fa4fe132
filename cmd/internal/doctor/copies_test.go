package doctor

import (
	"strings"
	"testing"
)

func TestEvaluateCopies(t *testing.T) {
	for _, tc := range []struct {
		stats map[string]string
		level Level
		says  string
	}{
		{nil, Skip, "does not compare"},
		{map[string]string{"copies": "0", "withdrawn": "false"}, OK, "no difference"},
		{map[string]string{"withdrawn": "true", "server": "this server has withdrawn"}, Fail, "may hold acknowledged writes"},
		{map[string]string{"withdrawn": "false", "server": "its data differs from that of s2"}, Fail, "muster kv export -stale"},
		{map[string]string{"copy": "dc1: the server has other rows at index 7"}, Fail, "index 7"},
		{map[string]string{"copies": "2", "last_copy": "dc2", "last_copy_age": "5m0s"}, Warn, "dc2 differed"},
		{map[string]string{"copies": "2", "last_copy": "dc2", "last_copy_age": "5h0m0s"}, OK, "no difference"},
	} {
		if got := evaluateCopies(tc.stats)[0]; got.Level != tc.level || !strings.Contains(got.String(), tc.says) {
			t.Errorf("%v: %s %v", tc.stats, got.Level, got)
		}
	}
}
