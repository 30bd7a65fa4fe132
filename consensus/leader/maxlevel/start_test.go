package maxlevel

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog"
)

func TestStartRefusesALowLimit(t *testing.T) {
	for _, c := range []struct {
		name  string
		start Start
		mark  string
		want  string // a part of the error; empty if the server may start
	}{
		{name: "old data", start: Start{Level: 9}},
		{name: "a low setting", start: Start{Level: 9, Setting: 9}, want: "max_level of 9, which is too low"},
		{name: "a low limit that is only remembered", start: Start{Level: 9}, mark: "kept-level.9", want: "max_level of 9, which is too low"},
		{name: "the same at a level that is not known", mark: "kept-level.9", want: "max_level of 9, which is too low"},
		{name: "a higher setting ends the limit", start: Start{Level: 9, Setting: catalog.MinLevel}, mark: "kept-level.9"},
		{name: "a limit that the cluster has passed", start: Start{Level: catalog.MinLevel}, mark: "kept-level.9"},
		{name: "wrong files and old data", start: Start{Level: 9, FormerSettings: true}, want: "may hide a max_level"},
		{name: "wrong files and current data", start: Start{Level: catalog.MinLevel, FormerSettings: true}},
		{name: "wrong files and no data", start: Start{FormerSettings: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.start.Dir = t.TempDir()
			if c.mark != "" {
				if err := os.WriteFile(filepath.Join(c.start.Dir, c.mark), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}

			err := c.start.Check()
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got the error %v, want %q", err, c.want)
			}
		})
	}
}
