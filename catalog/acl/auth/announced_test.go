package auth

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"muster/catalog/acl"
)

// A client with a saved catalog does not take a lost mode for "off", also at its second start.
func TestSavedMode(t *testing.T) {
	const missing, unknown = "missing", "unknown"
	for _, c := range []struct{ own, file, want string }{
		{"allow", "servers: deny\n", "deny"},
		{"allow", "servers: off\n", "off"},
		{"allow", "deny+report\n", unknown}, // left from the time when the client had no ACLs
		{"allow", "servers: ", unknown},
		{"deny", "allow\n", "deny"},
		{"off", "deny+report\n", "deny+report"},
		{"off", "servers: deny\n", "deny"},
		{"allow", missing, unknown},
		{"deny", missing, "deny"},
		{"off", missing, "off"},
		{"off", "", unknown},
		{"off", "allow", unknown}, // the start of allow+report
		{"deny+report", "\x00\x00", unknown},
	} {
		x := &Announced{own: acl.ParseMode(c.own), file: filepath.Join(t.TempDir(), modeFile), log: slog.New(slog.DiscardHandler)}
		if c.file != missing {
			if err := os.WriteFile(x.file, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for start := range 2 {
			servers, known := x.load(true)
			got := servers.String()
			if !known && servers == strictest {
				got = unknown
			}
			if got != c.want {
				t.Errorf("%+v, start %d: %s", c, start+1, got)
			}
		}
	}
}
