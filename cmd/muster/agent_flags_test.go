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

// Each name of each flag sets its own setting and no other.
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
		for _, name := range consoletest.SplitArgs(f.Names) {
			got, err := parseAgentFlags("-" + name + "=" + sample.text)
			if want := map[string]any{f.Key: sample.value}; err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("-%s=%s: %v, want %v, error %v", name, sample.text, got, want, err)
			}
		}
	}
}

// parseAgentFlags returns the settings that a command line sets.
func parseAgentFlags(args ...string) (given map[string]any, err error) {
	app := &cli.App{HideHelp: true, DisableSliceFlagSeparator: true, Flags: agentFlags(&pathList{}), Action: func(c *cli.Context) error {
		given, err = flagSettings(c)
		return err
	}}
	err = app.Run(append([]string{"agent"}, args...))
	return given, err
}

// Consul's flags that muster has no setting for are treated like the same keys in a file.
func TestConsulFlags(t *testing.T) {
	given, err := parseAgentFlags("-protocol=3", "-disable-host-node-id", "-grpc-port=8502", "-syslog")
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
