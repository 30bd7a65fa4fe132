package configfiles

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog/stats"
	"muster/cmd/internal/config"
)

func TestStatusQuotesNoValues(t *testing.T) {
	for _, wrong := range []string{
		`service { name = "a", check { http = "htp://user:hunter2@db/x", interval = "1s" } }`,
		`service { name = "a", token = hunter2-0123 }`,
	} {
		path := filepath.Join(t.TempDir(), "a.hcl")
		o := config.LoadOptions{Paths: []string{path}, Flags: map[string]any{"node_name": "n1", "data_dir": t.TempDir(), "bind_addr": "127.0.0.1"}}
		write := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		start := func() *Status {
			cfg, err := config.Start(o.Load, config.ReadFiles(o.Paths))
			if err != nil {
				t.Fatal(err)
			}
			s := &Status{Config: func() *config.Config { return &cfg }, Load: o.Load, Logger: slog.New(slog.DiscardHandler)}
			s.Started()
			return s
		}
		write(service("a"))
		reloaded := start()
		write(wrong)
		_, err := o.Load(config.ReadFiles(o.Paths))
		reloaded.Reloaded(err)
		for _, s := range []*Status{reloaded, start()} {
			info := stats.Values{}
			s.AddStats(info)
			for _, text := range []string{info["config"]["first_mistake"], info["config"]["next_mistake"], s.Summary(), s.Headline()} {
				if !strings.Contains(text, path+":1:") || strings.Contains(text, "hunter2") {
					t.Errorf("%s: %q, want its place and no value", wrong, text)
				}
			}
		}
	}
}
