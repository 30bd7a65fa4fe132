package config

import (
	"bytes"
	"crypto/sha256"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

// Release 0.4.0 wrote the file "unused", and 0.3.0 the others. Together they have every field.
func TestReleasedAcceptedFilesKeepTheirBytes(t *testing.T) {
	t.Parallel()
	file := func(name, line string) acceptedFile {
		return acceptedFile{Path: "/mnt/muster.d/" + name, Text: line + "\n"}
	}
	withoutText := func(f acceptedFile) acceptedFile {
		sum := sha256.Sum256([]byte(f.Text))
		return acceptedFile{Path: f.Path, SHA256: sum[:]}
	}

	var (
		atStart  = file("agent.json", `{"ports": {"dns": 8601}}`)
		reloaded = file("agent.json", `{"ports": {"dns": 8602}}`)
		strict   = file("agent.json", `{"strict_service_files": true}`)
		api      = file("api.json", `{"service": {"name": "api", "port": 1}}`)
		db       = file("db.json", `{"service": {"name": "db", "port": 2}}`)
		first    = file("a.json", `{"services": [{"name": "api"}, {"name": "db"}], "check": {"name": "disk", "ttl": "1h"}}`)
		second   = file("b.json", `{"service": {"name": "db", "port": 2}, "check": {"name": "disk", "ttl": "2h"}}`)
	)
	second.Unused = []unitID{{NodeCheck: "disk"}, {Service: "db"}}

	// If the same flags got another hash, an upgraded agent would not fall back on its accepted files.
	flags := LoadOptions{
		Paths: []string{"/mnt/muster.d"},
		Texts: []string{`log_level = "info"`},
		Flags: map[string]any{
			"data_dir": "/mnt/data", "server": true, "bootstrap_expect": 1, "node_name": "db1", "bind_addr": "127.0.0.1",
			"recursors": []string{"127.0.0.2", "127.0.0.3"}, "node_meta": map[string]string{"rack": "a"},
		},
	}

	for name, want := range map[string]accepted{
		"reloaded": {
			Settings:    []acceptedFile{reloaded},
			Started:     &[]acceptedFile{atStart},
			Definitions: []acceptedFile{api, db},
		},
		"deleted": {
			Settings:    []acceptedFile{reloaded},
			Definitions: []acceptedFile{api, db},
			Deleted:     []string{"db"},
		},
		"strict": {
			Settings:    []acceptedFile{withoutText(strict)},
			Definitions: []acceptedFile{withoutText(api)},
			Strict:      true,
		},
		"unused": {
			Definitions: []acceptedFile{first, second},
			Flags:       flags.flagsHash(),
		},
	} {
		t.Run(name, func(t *testing.T) {
			released := filepath.Join("testdata", "accepted", name)
			got, err := readAccepted(released, &Files{})
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("the file is read as %+v, want %+v", got, want)
			}

			again := t.TempDir()
			if err := want.save(again); err != nil {
				t.Fatal(err)
			}

			wantBytes, err := os.ReadFile(filepath.Join(released, acceptedName))
			if err != nil {
				t.Fatal(err)
			}
			if gotBytes, err := os.ReadFile(filepath.Join(again, acceptedName)); !bytes.Equal(gotBytes, wantBytes) {
				t.Errorf("the file is written as %q (%v), want %q", gotBytes, err, wantBytes)
			}
		})
	}
}

// Releases up to 0.10.0 ignored some values of the wrong type, and saved the files that had them.
func TestAcceptedFilesWithValuesThatAreRefusedNow(t *testing.T) {
	t.Parallel()

	const (
		settings = `{"acl_datacenter": "dc1", "acl": {"enabled": "", "default_policy": "deny"}, "log_rotate_bytes": "10MB"}`
		service  = `{"service": {"name": "api", "port": 1, "token": false}}`

		rightSettings = `{"acl": {"enabled": true, "default_policy": "deny"}}`
		rightService  = `{"service": {"name": "api", "port": 2}}`
	)

	for _, c := range []struct {
		name string
		now  texts
		want string
	}{
		{"unchanged settings stop the agent", texts{"api.json": rightService}, "fails, then no start"},
		{"an unchanged service stays as accepted", texts{"acl.json": rightSettings}, "api:1"},
		{"a correction with a typo falls back", texts{"acl.json": `{"acl": {"enabeld": true}}`}, "fails, then api:1"},
		{"corrected files apply", texts{"acl.json": rightSettings, "api.json": rightService}, "api:2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, texts{"acl.json": settings, "api.json": service})
			record := acceptedOf(ReadFiles(m.Paths), false)
			record.Flags = m.flagsHash()
			if err := record.save(m.dataDir); err != nil {
				t.Fatal(err)
			}

			m.put(c.now)
			got, cfg := m.restart()

			if got != c.want {
				t.Errorf("the start gives %q, want %q", got, c.want)
			}
			started := cfg.Origin != nil
			if started && (!cfg.ACL.Enabled || cfg.ACL.DefaultPolicy != "deny") {
				t.Errorf("the agent has lost its ACLs: %+v", cfg.ACL)
			}
		})
	}
}

func TestAnUnknownKeyInAcceptedFilesPreventsTheFallback(t *testing.T) {
	t.Parallel()

	m := newMachine(t, texts{"acl.json": `{"acl": {"of_a_later_release": true}}`})
	record := acceptedOf(ReadFiles(m.Paths), false)
	record.Flags = m.flagsHash()
	if err := record.save(m.dataDir); err != nil {
		t.Fatal(err)
	}

	m.put(texts{"acl.json": `{"acl": {"enabeld": true}}`})
	if got, _ := m.restart(); got != "fails, then no start" {
		t.Errorf("the start gives %q, although the agent cannot know what the accepted files mean", got)
	}
}
