package config

import (
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFilesMergeInOrder(t *testing.T) {
	dir := write(t,
		file{"conf/20.json", `{"node_name": "twenty", "recursors": ["10.0.0.3"], "node_meta": {"b": "20"}, "dns_config": {"only_passing": true}, "services": [{"name": "b"}]}`},
		file{"conf/10.json", `{"node_name": "ten", "recursors": ["10.0.0.2"], "node_meta": {"a": "10", "b": "10"}, "ports": {"dns": 53}, "service": {"name": "a"}}`},
		file{"conf/empty.json", ""},
		file{"conf/notes.txt", "not a config file"},
		file{"conf/15.hcl", "ports { dns = 54, http = 81 }\nnode_name = \"fifteen\""},
		file{"conf/below/30.json", `{"node_name": "thirty"}`},
		file{"conf/dir.json/x", ""},
		file{"last.conf", `{"ports": {"http": 80}, "checks": [{"name": "c", "ttl": "1m"}]}`},
	)
	opts := onHost("10.0.0.5")
	opts.Dev = true
	opts.Paths = []string{filepath.Join(dir, "conf"), filepath.Join(dir, "last.conf")}
	opts.Flags = map[string]any{"recursors": []string{"10.0.0.4"}, "node_meta": map[string]string{"a": "flag"}, "ports.http": 8080}
	c, err := Load(opts)
	if err != nil {
		t.Fatal(err)
	}
	got := []any{c.NodeName, c.DNS.Recursors, c.NodeMeta, c.Ports.DNS, c.Ports.HTTP, c.DNS.OnlyPassing, len(c.Services), len(c.Checks)}
	want := []any{"twenty", []string{"10.0.0.2", "10.0.0.3", "10.0.0.4"}, map[string]string{"a": "flag", "b": "20"}, 54, 8080, true, 2, 1}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if w := filepath.Join(dir, "conf/notes.txt") + ": skipped: its name does not end in .json or .hcl"; !slices.Equal(c.Warnings, []string{w}) {
		t.Errorf("warnings %q", c.Warnings)
	}
}

// An empty list overrides a non-empty default.
func TestEmptyListReplacesDefault(t *testing.T) {
	opts := onHost("10.0.0.5")
	opts.Dev, opts.Paths = true, []string{write(t, file{"a.json", `{"dns_config": {"explain_networks": []}}`})}
	c, err := Load(opts)
	if err != nil || c.DNS.ExplainNetworks == nil || len(c.DNS.ExplainNetworks) != 0 || len(c.DNS.RecursorNetworks) == 0 {
		t.Errorf("explain %v, recursor %v, error %v", c.DNS.ExplainNetworks, c.DNS.RecursorNetworks, err)
	}
}

// A problem of the merged settings is reported at the value that won.
func TestProblemPositions(t *testing.T) {
	dir := write(t,
		file{"1.json", `{"bind_addr": "x", "recursors": ["10.0.0.2", "a"], "ports": {"dns": 99999}}`},
		file{"2.json", "{\"bind_addr\": \"y\",\n \"recursors\": [\"b\"]}"},
	)
	opts := onHost("10.0.0.5")
	opts.Dev, opts.Paths = true, []string{dir, filepath.Join(dir, "3.json")}
	opts.Flags = map[string]any{"recursors": []string{"c"}, "ports.dns": -5, "node_meta": map[string]string{"k": strings.Repeat("v", 513)}, "pid_file": "\xff"}
	_, err := Load(opts)
	if err == nil {
		t.Fatal("no error")
	}
	want := []string{
		`1.json:1:46: recursors[1]: "a" is neither ip nor ip:port`,
		`2.json:1:15: bind_addr: "y" is not an IP address`,
		`2.json:2:16: recursors[0]: "b" is neither ip nor ip:port`,
		`3.json: cannot be read: no such file or directory`,
		`-pid-file: is not UTF-8 text`,
		`-node-meta k: has 513 bytes, the limit is 512`,
		`-dns-port: port -5 is outside -1..65535`,
		`-recursor: "c" is neither ip nor ip:port`,
	}
	if got := lines(dir, err.Error()); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestUnreadablePaths(t *testing.T) {
	dir := write(t, file{"big.json", strings.Repeat(" ", maxConfigBytes+1)})
	if err := os.Symlink("nowhere", filepath.Join(dir, "link.json")); err != nil {
		t.Fatal(err)
	}
	_, problems := Validate([]string{dir, "/does/not/exist"})
	want := []string{"big.json:1:1: has 16777217 bytes, the limit is 16777216", "link.json: cannot be read: no such file or directory",
		"/does/not/exist: cannot be read: no such file or directory"}
	if got := lines(dir, problems.Join("\n")); !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

func TestUIDirectory(t *testing.T) {
	dir := write(t, file{"index.html", "hello"})
	for _, c := range []struct {
		text  string
		flags map[string]any
		ui    bool
		dir   string
		warns int
	}{
		{"", nil, false, "", 0},
		{`{"ui_config": {"enabled": true}}`, nil, true, "", 0},
		{`{"ui_config": {"enabled": true}, "ui": false}`, nil, false, "", 0},
		{`{"ui_dir": "DIR"}`, nil, true, dir, 0},
		{`{"ui_config": {"dir": "DIR"}}`, nil, true, dir, 0},
		{`{"ui_config": {"dir": "/not/this"}}`, map[string]any{"ui_dir": dir}, true, dir, 0},
		{`{"ui_dir": "DIR"}`, map[string]any{"ui": false}, false, dir, 1},
	} {
		opts := onHost("10.0.0.5")
		opts.Paths = []string{write(t, file{"a.json", strings.ReplaceAll(c.text, "DIR", dir)})}
		opts.Flags = map[string]any{"server": true, "bootstrap": true, "data_dir": "d"}
		maps.Copy(opts.Flags, c.flags)
		cfg, err := Load(opts)
		if err != nil || cfg.UI != c.ui || cfg.UIDir != c.dir || len(cfg.Warnings) != c.warns {
			t.Errorf("%s: ui %v, dir %q, warnings %q, error %v", c.text, cfg.UI, cfg.UIDir, cfg.Warnings, err)
		}
	}
}

// Every flag must do what its config key does.
func TestFlagsDoWhatTheirKeysDo(t *testing.T) {
	for _, f := range Flags {
		value := sampleValues(f.Key, f.Type())[0]
		fromFile, problems := built(prerequisites(t, f.Key), fileWith(t, f.Key, value))
		fromFlag := newBuilder(LoadOptions{Flags: map[string]any{f.Key: value}, Paths: []string{write(t, file{"beside.json", string(prerequisites(t, f.Key))})}})
		fromFlag.build()
		for _, d := range differences(fromFlag.cfg, fromFile) {
			t.Errorf("-%s: %s", f.Name(), d)
		}
		plain, _ := built(prerequisites(t, f.Key))
		idle := !validatedOnly[f.Key] && len(differences(fromFlag.cfg, plain)) == 0
		if idle || problems != nil || fromFlag.problems != nil {
			t.Errorf("-%s does nothing, or fails: %v, %v", f.Name(), problems, fromFlag.problems)
		}
	}
}

// unchanged returns the configuration without files and flags.
func unchanged() Config {
	b := newBuilder(LoadOptions{})
	b.build()
	return b.cfg
}

func TestDefaults(t *testing.T) {
	c := DevConfig()
	if !c.DevMode || !c.Server || !c.UI || c.CheckUpdateInterval != 5*time.Minute || c.BindAddr != netip.MustParseAddr("127.0.0.1") {
		t.Errorf("dev: %+v", c)
	}
	c.ClientAddrs[0] = netip.MustParseAddr("10.0.0.1")
	if d := DefaultConfig(); d.ClientAddrs[0] != netip.MustParseAddr("127.0.0.1") || d.Server || d.DevMode || d.UI {
		t.Errorf("default: %+v", d)
	}
}
