package config

import (
	"slices"
	"strings"
	"testing"
)

func TestContainers(t *testing.T) {
	for _, tc := range []struct {
		text    string
		sockets []string
		problem string
	}{
		{`{}`, nil, ""},
		{`{"containers": {"enabled": true}}`, EngineSockets, ""},
		{`{"containers": {"socket": "unix:///tmp/d.sock"}}`, []string{"/tmp/d.sock"}, ""},
		{`{"containers": {"socket": "docker.sock"}}`, nil, `containers.socket: "docker.sock" is not the absolute path`},
		{`{"containers": {"enabled": true, "names": ["api-*", "[a"]}}`, nil, `containers.names: "[a" is neither a name nor a pattern`},
	} {
		cfg, err := Load(LoadOptions{Dev: true, Texts: []string{tc.text}})
		switch {
		case tc.problem != "":
			if err == nil || !strings.Contains(err.Error(), tc.problem) {
				t.Errorf("%s: error %v, want %s", tc.text, err, tc.problem)
			}
		case err != nil:
			t.Errorf("%s: %v", tc.text, err)
		case !slices.Equal(cfg.Containers.Sockets(), tc.sockets):
			t.Errorf("%s: sockets %v, want %v", tc.text, cfg.Containers.Sockets(), tc.sockets)
		}
	}
}
