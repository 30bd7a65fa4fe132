package main

import (
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/config"
	"muster/cmd/muster/console/consoletest"
)

// Every setting that the command line can give is set by its flag, by each name of it, and no other is.
func TestEverySettingHasItsFlag(t *testing.T) {
	samples := map[reflect.Type]struct {
		text  string
		value any
	}{
		reflect.TypeFor[bool]():              {"false", false},
		reflect.TypeFor[int]():               {"7", 7},
		reflect.TypeFor[string]():            {"text", "text"},
		reflect.TypeFor[time.Duration]():     {"1m30s", 90 * time.Second},
		reflect.TypeFor[[]string]():          {"text", []string{"text"}},
		reflect.TypeFor[map[string]string](): {"k:v", map[string]string{"k": "v"}},
	}
	for _, f := range config.Flags {
		sample, known := samples[f.Type()]
		if !known {
			t.Fatalf("no sample for -%s: %v", f.Name(), f.Type())
		}
		for _, name := range consoletest.Words(f.Names) {
			got, err := flagged("-" + name + "=" + sample.text)
			if want := map[string]any{f.Key: sample.value}; err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("-%s=%s: %v, want %v, error %v", name, sample.text, got, want, err)
			}
		}
	}
}

// flagged returns the settings that a command line gives.
func flagged(args ...string) (given map[string]any, err error) {
	app := &cli.App{HideHelp: true, DisableSliceFlagSeparator: true, Flags: agentOnlyFlags(&pathList{}), Action: func(c *cli.Context) error {
		given, err = settings(c)
		return err
	}}
	err = app.Run(append([]string{"agent"}, args...))
	return given, err
}

// TestFlagsOfConsul: those that muster has no setting for are judged as their keys in files are.
func TestFlagsOfConsul(t *testing.T) {
	given, err := flagged("-protocol=3", "-disable-host-node-id", "-grpc-port=8502", "-syslog")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(config.LoadOptions{Dev: true, Flags: given, Texts: []string{`node_name = "a", log_level = "warn"`, `{"node_name": "b"}`}})
	if err != nil {
		t.Fatal(err)
	}
	if cfg.NodeName != "b" || cfg.LogLevel != slog.LevelWarn {
		t.Errorf("-hcl made node %q, log level %v", cfg.NodeName, cfg.LogLevel)
	}
	if got := strings.Join(cfg.Warnings, "\n"); !strings.Contains(got, "disable_host_node_id, ports.grpc, protocol") || !strings.Contains(got, "enable_syslog") {
		t.Errorf("warnings %q", got)
	}
	if _, err := config.Load(config.LoadOptions{Dev: true, Texts: []string{`prots = 1`}}); err == nil || !strings.HasPrefix(err.Error(), `-hcl:1:1: prots: unknown key`) {
		t.Errorf("a mistake in -hcl: %v", err)
	}
}
