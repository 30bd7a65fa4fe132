package config

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/local"
)

// texts holds config files by name.
type texts map[string]string

// Special texts.
const (
	removed  = "(removed)"
	dangling = "(a link to nothing)" // even root cannot read it
)

// machine has a config directory and a data directory.
type machine struct {
	*testing.T
	LoadOptions
	dir, dataDir string
}

func newMachine(t *testing.T, files texts) *machine {
	m := &machine{T: t, LoadOptions: onHost("10.0.0.1"), dir: t.TempDir(), dataDir: t.TempDir()}
	m.Paths, m.Flags = []string{m.dir}, map[string]any{"data_dir": m.dataDir}
	m.put(files)
	return m
}

func (m *machine) put(files texts) {
	m.Helper()
	for name, text := range files {
		path := filepath.Join(m.dir, name)
		err := os.RemoveAll(path)
		switch text {
		case removed:
		case dangling:
			err = os.Symlink("nothing", path)
		default:
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			m.Fatal(err)
		}
	}
}

// start does with the files what a starting agent does.
func (m *machine) start() (Config, error) {
	cfg, err := Start(m.Load, ReadFiles(m.Paths))
	if err != nil {
		return cfg, err
	}
	node := func() catalog.Node { return catalog.Node{Name: "web-1"} }
	store, err := local.New(local.Config{Node: node, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		m.Fatal(err)
	}
	if err := cfg.Admit(m.Load, store); err != nil {
		return cfg, err
	}
	return cfg, cfg.SaveAccepted()
}

// defined lists the services as ID:PORT, and the IDs of all checks in brackets.
func defined(cfg Config, err error) string {
	if err != nil {
		return "no start"
	}
	var out []string
	for _, s := range cfg.Services {
		s = s.Normalize()
		out = append(out, fmt.Sprint(s.ID, ":", s.Port))
		for _, c := range s.Checks {
			out = append(out, "["+c.ID+"]")
		}
	}
	for _, c := range cfg.Checks {
		out = append(out, "["+c.Normalize().ID+"]")
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func TestStartWithWrongFiles(t *testing.T) {
	t.Parallel()
	const (
		api      = `{"service": {"name": "api", "port": 1, "check": {"id": "up", "ttl": "1m"}}}`
		asBefore = "[up] api:1"
		db       = `{"service": {"name": "db", "port": 5}}`
		dbCheck  = `{"check": {"id": "sql", "name": "sql", "service_id": "db", "ttl": "1m"}}`
		scripts  = `{"enable_local_script_checks": true}`
	)
	for _, c := range []struct {
		name        string
		before, now texts // in addition to api.json
		want        string
	}{
		{"a new file with a typo", nil, texts{"jobs.json": `{"service": {"name": "jobs", "prot": 7}}`}, asBefore},
		{"a misspelt service key", nil, texts{"jobs.json": `{"serivce": {"name": "jobs"}}`}, asBefore},
		{"a missing brace", nil, texts{"jobs.json": `{"service": {"name": "jobs", "meta": {"domain": "x", "version": "1"}}`}, asBefore},
		{"a brace too many", nil, texts{"jobs.json": `{"service": {"name": "jobs"}, "port": 7}}`}, asBefore},
		{"a missing quote", nil, texts{"jobs.json": `{"service": {"name": "jobs, "port": 7}}`}, asBefore},
		{"HCL with a label", nil, texts{"jobs.hcl": "# the server\nservice \"jobs\" {\n port = 7\n}"}, asBefore},
		{"Markdown", nil, texts{"jobs.json": "```json\n" + db + "\n```"}, asBefore},
		{"UTF-16", nil, texts{"jobs.json": "\xff\xfe" + strings.Join(strings.Split(db, ""), "\x00") + "\x00"}, asBefore},
		{"a typo in a check", nil, texts{"api.json": `{"service": {"name": "api", "port": 2, "chek": {"ttl": "1m"}}}`}, asBefore},
		{"half a file", nil, texts{"api.json": `{"ser`}, asBefore},
		{"an unreadable file", nil, texts{"api.json": dangling}, asBefore},
		{"other files apply", nil, texts{"api.json": api[:30], "db.json": db}, asBefore + " db:5"},
		{"a removed file stays removed", texts{"db.json": db}, texts{"api.json": api[:30], "db.json": removed}, asBefore},
		{"a new file repeats an ID", nil, texts{"a.json": `{"service": {"name": "api", "port": 2}}`}, asBefore},
		{"a service moves out of the wrong file", nil, texts{"api.json": `{"services": [`, "b.json": `{"service": {"name": "api", "port": 2}}`}, asBefore},
		{"a service takes a record's name", texts{"dns.json": `{"dns_records": ["db.service.consul. A 10.0.0.9"]}`}, texts{"db.json": db}, asBefore},
		{"an ID of muster", nil, texts{"c.json": `{"service": {"name": "consul"}}`}, asBefore},
		{
			"a guard that it had before", texts{"db.json": `{"service": {"name": "db", "port": 5, "guard": {}}}`},
			texts{"db.json": `{"service": {"name": "db", "port": 6, "guard": {}}`}, asBefore + " db:5",
		},

		{"a new service waits for its wrong check", nil, texts{"db.json": db, "sql.json": dbCheck[:60]}, asBefore},
		{"also in a file with settings", nil, texts{"db.json": `{"ui": true, ` + db[1:], "sql.json": dbCheck[:60]}, asBefore},
		{"also if the check names another", nil, texts{"db.json": db, "sql.json": strings.Replace(dbCheck, `"db"`, `"bd"`, 1)}, asBefore},
		{
			"a check moves into a wrong file", nil,
			texts{"api.json": `{"service": {"name": "api", "port": 2}}`, "up.json": `{"check": {"name": "up", "service_id": "api", "tll": "1m"}}`}, asBefore,
		},
		{"a check waits for its wrong service", nil, texts{"db.json": db[:20], "sql.json": dbCheck}, asBefore},
		{"a check has lost its service", texts{"db.json": db, "sql.json": dbCheck}, texts{"db.json": removed}, asBefore},
		{
			"scripts are off now", texts{"on.json": scripts, "db.json": `{"service": {"name": "db", "check": {"args": ["true"], "interval": "1s"}}}`},
			texts{"on.json": removed}, asBefore,
		},
		{
			"but a service needs that script",
			texts{"on.json": scripts, "sh.json": `{"check": {"name": "sh", "service_id": "api", "args": ["true"], "interval": "1s"}}`},
			texts{"on.json": removed}, "no start",
		},

		{"a rename with a typo", texts{"db.json": db}, texts{"db.json": removed, "10-db.json": db[:20]}, asBefore + " db:5"},
		{"a service moves into a wrong file", texts{"db.json": db}, texts{"db.json": "{}", "b.json": db[:35]}, asBefore + " db:5"},
		{
			"a file is merged into a wrong one", texts{"db.json": db},
			texts{"db.json": removed, "api.json": `{"services": [{"name": "api"}, {"name": "db", "prot": 5}]}`}, asBefore + " db:5",
		},
		{
			"a check's file is renamed with a typo", texts{"db.json": db, "sql.json": dbCheck},
			texts{"sql.json": removed, "k.json": dbCheck[:60]}, "[sql] " + asBefore + " db:5",
		},
		{
			"a check moves into its wrong service", texts{"db.json": db, "sql.json": dbCheck},
			texts{"sql.json": "{}", "db.json": `{"service": {"name": "db", "check": {"tll": "1m"}}}`}, "[sql] " + asBefore + " db:5",
		},
		{
			"a check moves from settings into a wrong file", texts{"db.json": db, "s.json": `{"ui": true, ` + dbCheck[1:]},
			texts{"s.json": `{"ui": true}`, "sql.json": dbCheck[:60]}, "no start",
		},
		{"an emptied file", nil, texts{"api.json": ""}, asBefore},
		{"an emptied file of checks", texts{"db.json": db, "sql.json": dbCheck}, texts{"sql.json": "\n"}, "[sql] " + asBefore + " db:5"},

		{"a setting lacks a quote", nil, texts{"x.json": `{"service":{"name":"x","port":80},"acl:{"enabled":true,"default_policy":"deny"}}`}, "no start"},
		{"two quotes are missing", nil, texts{"x.json": `{"service":{"name":"x,"port":80},"acl:{"enabled":true}}`}, "no start"},
		{"a URL looks like a comment", nil, texts{"x.json": `{"service":{"name":"x,"check":{"http":"http://h/a#x"}},"acl":{"enabled":true}}`}, "no start"},
		{"also with two slashes", nil, texts{"x.json": `{"service":{"name":"x,"check":{"http":"http://h//a"}},"acl":{"enabled":true}}`}, "no start"},
		{"also without any quote", nil, texts{"x.json": `{"service":{"check":{"http":http://h/a#x}},"acl":{"enabled":true}}`}, "no start"},
		{"port for ports", nil, texts{"x.hcl": "service { name = \"x\" }\nport { http = -1 }"}, "no start"},
		{"address for addresses", nil, texts{"x.hcl": "service { name = \"x\" }\naddress { http = \"127.0.0.1\" }"}, "no start"},
		{"a dotted setting", nil, texts{"x.hcl": "service { name = \"x\"\nacl.enabled true"}, "no start"},
		{"a misspelt setting without =", nil, texts{"x.hcl": "service { name = \"x\" }\nverify_incomin true"}, "no start"},
		{"wrong settings", nil, texts{"acl.json": `{"acl": {"enabld": true}}`}, "no start"},
		{"settings beside a wrong service", nil, texts{"api.json": `{"service": {"prot": 1}, "acl": {"enabled": true}}`}, "no start"},
		{"a misspelt setting", nil, texts{"api.json": `{"service": {"name": "api"}, "encrpyt": "x"}`}, "no start"},
		{"a key between server and service", nil, texts{"api.json": `{"servi": true}`}, "no start"},
		{"one of Consul's settings", nil, texts{"api.json": `{"service": {"name": "api"}, "serf_lan_allowed_cidrs": ["10.0.0.0/8"]}`}, "no start"},
		{"settings after a missing brace", nil, texts{"api.json": `{"service": {"name": "api", "acl": {"enabled": true}}`}, "no start"},
		{"ports after a missing brace", nil, texts{"api.json": `{"service": {"name": "api", "ports": {"http": -1}}`}, "no start"},
		{"settings after two missing braces", nil, texts{"api.json": `{"service": {"meta": {"a": "b", "encrypt": "x"}`}, "no start"},
		{"settings inside a service", nil, texts{"api.json": `{"service": {"name": "api", "acl": {"enabled": true}}}`}, "no start"},
		{"settings after a missing quote", nil, texts{"api.json": `{"service": {"name": "api, "http": "http://a"}, "verify_incoming": true}`}, "no start"},
		{"settings without a colon", nil, texts{"api.json": `{"service": {"name": "api"}, "encrypt" "x"}`}, "no start"},
		{"settings in HCL", nil, texts{"api.json": "service {\n name = \"api\"\nacl { enabled = true }"}, "no start"},
		{"a file that had settings", texts{"b.json": `{"ui": true}`}, texts{"b.json": db[:20]}, "no start"},
		{"a file that had nothing", texts{"b.json": `{}`}, texts{"b.json": dangling}, "no start"},
		{"a new file that is unreadable", nil, texts{"b.json": dangling}, "no start"},
		{"a new file without keys", nil, texts{"b.json": `{`}, "no start"},
		{"strictness is asked for", nil, texts{"a.json": `{"strict_service_files": true}`, "db.json": db[:20]}, "no start"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, texts{"api.json": api})
			m.put(c.before)
			if _, err := m.start(); err != nil {
				t.Fatal(err)
			}
			m.put(c.now)
			for _, start := range []string{"first", "second"} {
				cfg, err := m.start()
				if got := defined(cfg, err); got != c.want {
					t.Fatalf("%s restart: %s (%v), want %s", start, got, err, c.want)
				}
				if err == nil && len(cfg.Origin.Mistakes) == 0 {
					t.Errorf("%s restart: no mistake is reported", start)
				}
			}
		})
	}
}

func TestFileThatWasAcceptedEmptyIsNoMistake(t *testing.T) {
	t.Parallel()
	m := newMachine(t, texts{"a.json": ""})
	for range 2 {
		if cfg, err := m.start(); err != nil || len(cfg.Origin.Mistakes) > 0 {
			t.Fatalf("%+v, %v", cfg.Origin, err)
		}
	}
}

func TestStartWithoutAcceptedFiles(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, dataFile string
		dev            bool
		want           string
	}{
		{name: "a first start", dataFile: "node-id", want: "no start"},
		{name: "a client of an earlier release", dataFile: "view/dc1", want: "api:1"},
		{name: "a server of an earlier release", dataFile: "raft/committed", want: "api:1"},
		{name: "a damaged copy", dataFile: acceptedName, want: "api:1"},
		{name: "-dev", dataFile: "view/dc1", dev: true, want: "no start"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, texts{"api.json": `{"service": {"name": "api", "port": 1}}`, "db.json": `{"service": {"nam": "db"}}`})
			m.Dev = c.dev
			path := filepath.Join(m.dataDir, c.dataFile)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("x"), 0o600)); err != nil {
				t.Fatal(err)
			}
			cfg, err := m.start()
			if got := defined(cfg, err); got != c.want || err == nil && !cfg.Origin.Unrecorded {
				t.Errorf("%s (%v), want %s", got, err, c.want)
			}
		})
	}
}

func TestAcceptedFilesArePrivateAndHoldNoSettings(t *testing.T) {
	t.Parallel()
	m := newMachine(t, texts{"a.json": `{"service": {"name": "api", "token": "of-api"}}`, "b.json": `{"node_meta": {"a": "a-setting"}}`})
	if _, err := m.start(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(m.dataDir, acceptedName)
	text, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(text), "of-api") || strings.Contains(string(text), "a-setting") {
		t.Errorf("saved %s, %v", text, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("saved as %v, %v", info, err)
	}
}
