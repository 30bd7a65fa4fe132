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
