package configfiles

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/config"
)

// step changes a file, waits, and says what the agent then runs with.
type step struct {
	file, text string
	wait       time.Duration
	want       string
}

const gone = "(gone)"

func service(name string) string { return fmt.Sprintf("service { name = %q }\n", name) }

func describe(s *Status) string {
	var words []string
	for _, d := range s.Config().Services {
		words = append(words, d.Name+strings.Repeat("+check", len(d.Normalize().Checks)))
	}
	slices.Sort(words)
	words = append(words, s.Config().DNS.Recursors...)
	if len(s.Mistakes()) > 0 {
		words = append(words, "(mistake)")
	}
	return strings.Join(words, " ")
}

func TestFollower(t *testing.T) {
	const second, recursor = time.Second, `recursors = ["10.0.0.53"]`
	a, b, c := service("a"), service("b"), service("c")
	for name, steps := range map[string][]step{
		"a new file":      {{"c.hcl", c, second, "a b c"}},
		"a removed file":  {{"a.hcl", gone, 4 * second, "a b"}, {wait: 2 * second, want: ""}},
		"an emptied file": {{"a.hcl", "", 4 * second, "a b"}, {wait: 7 * second, want: "a b (mistake)"}, {"a.hcl", "{}", 6 * second, ""}},
		"a file that changes every 3 s": {
			{"a.hcl", a + "# 1", 3 * second, "a b"}, {"a.hcl", a + "# 2", 3 * second, "a"}, {"a.hcl", a + b, 3 * second, "a b"},
			{"a.hcl", b + "# 3", 3 * second, "a b"}, {"a.hcl", a + "# 4", 3 * second, "a b"}, {"a.hcl", a + "# 5", 3 * second, "a"},
		},
		"settings that change every 3 s": {
			{"s.hcl", recursor, second, "a b 10.0.0.53"}, {"s.hcl", "# 1", 3 * second, "a b 10.0.0.53"}, {"s.hcl", "# 2", 3 * second, "a b"},
		},
		"a replaced service": {{"a.hcl", a + service("cc"), second, "a b cc"}, {wait: 5 * second, want: "a cc"}},
		"a renamed file":     {{"a.hcl", gone, 0, "a b"}, {"c.hcl", a + b + c, second, "a b c"}, {wait: 9 * second, want: "a b c"}},
		"a slow rewrite": {
			{"a.hcl", "", 4 * second, "a b"}, {"a.hcl", a[:9], 4 * second, "a b"}, {"a.hcl", a, 4 * second, "a b"},
			{"a.hcl", a + b, 9 * second, "a b"},
		},
		"a check leaves its service": {
			{"c.hcl", `service { name = "c", check { ttl = "1m" } }`, 6 * second, "a b c+check"},
			{"c.hcl", c, 4 * second, "a b c+check"}, {wait: 2 * second, want: "a b c"},
		},
		"a new file during a rewrite": {{"a.hcl", "", second, "a b"}, {"c.hcl", c, second, "a b c"}},
		"a mistake": {
			{"c.hcl", `service { nam = "c" }`, 4 * second, "a b"}, {wait: 2 * second, want: "a b (mistake)"},
			{"d.hcl", service("d"), 9 * second, "a b (mistake)"}, {"c.hcl", "service {", 9 * second, "a b (mistake)"},
			{"c.hcl", c, second, "a b c d"},
		},
		"a wrong file is removed": {{"c.hcl", "service {", 6 * second, "a b (mistake)"}, {"c.hcl", gone, second, "a b"}},
		"settings are emptied": {
			{"s.hcl", recursor, second, "a b 10.0.0.53"}, {"s.hcl", "", 4 * second, "a b 10.0.0.53"}, {wait: 7 * second, want: "a b 10.0.0.53 (mistake)"},
		},
		"settings are removed": {
			{"s.hcl", recursor, second, "a b 10.0.0.53"}, {"s.hcl", gone, 4 * second, "a b 10.0.0.53"}, {wait: 2 * second, want: "a b"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { follow(t, append([]step{{"a.hcl", a + b, 6 * second, "a b"}}, steps...)) })
		})
	}
}

func follow(t *testing.T, steps []step) {
	dir := t.TempDir()
	o := config.LoadOptions{Dev: true, Paths: []string{dir}, Flags: map[string]any{"node_name": "n1"}}
	first, err := o.Load(config.ReadFiles(o.Paths))
	if err != nil {
		t.Fatal(err)
	}
	var running atomic.Pointer[config.Config]
	running.Store(&first)
	status := &Status{Config: running.Load, Load: o.Load, Logger: slog.New(slog.DiscardHandler)}
	f := &Follower{Status: status, Lock: new(sync.Mutex), Apply: func(next config.Config) error { running.Store(&next); return nil }}
	go f.Run(t.Context())
	for i, s := range steps {
		switch path := filepath.Join(dir, s.file); {
		case s.text == gone:
			err = os.Remove(path)
		case s.file != "":
			err = os.WriteFile(path, []byte(s.text), 0o600)
		}
		time.Sleep(s.wait)
		synctest.Wait()
		if got := describe(status); err != nil || got != s.want {
			t.Fatalf("step %d: %q, %v; want %q", i, got, err, s.want)
		}
	}
}
