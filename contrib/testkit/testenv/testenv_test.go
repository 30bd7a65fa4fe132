package testenv

import (
	"os"
	"strings"
	"testing"
)

func TestClear(t *testing.T) {
	survives := map[string]bool{
		"PATH":                 true,
		"TMPDIR":               true,
		"MUSTER_TEST_PROGRAMS": true,
		"MUSTER_HTTP_ADDR":     false,
		"CONSUL_HTTP_TOKEN":    false,
		"http_proxy":           false,
		"NOTIFY_SOCKET":        false,
		"HOME":                 false,
		"NOBODY_KNOWS_THIS":    false,
	}
	for name := range survives {
		t.Setenv(name, "the user's")
	}

	Clear()

	for name, want := range survives {
		if _, got := os.LookupEnv(name); got != want {
			t.Errorf("%s survives: %v, want %v", name, got, want)
		}
	}
}

func TestGoCommandFindsItsCacheAfterClear(t *testing.T) {
	Clear()

	out, err := GoCommand("env", "GOCACHE").Output()
	if cache := strings.TrimSpace(string(out)); err != nil || cache == "" || cache == "off" {
		t.Errorf("GOCACHE is %q: %v", cache, err)
	}
}
