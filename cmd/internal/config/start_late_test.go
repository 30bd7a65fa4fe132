package config

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAMissingFileEndsTheFallback(t *testing.T) {
	t.Parallel()
	const token = `{"acl": {"tokens": {"agent": "new"}}}`

	for _, c := range []struct {
		name string
		then texts
		ends bool
	}{
		{"the files come", texts{"late/token.json": token, "late/acl.json": "{}"}, true},
		{"only the directory comes", nil, false},
		{"one file is still missing", texts{"late/token.json": token}, false},
		{"one is still empty", texts{"late/token.json": token, "late/acl.json": ""}, false},
		{"one is wrong", texts{"late/token.json": token, "late/acl.json": "{"}, false},
		{"another file is edited", texts{"late/token.json": token, "late/acl.json": "{}", "a.json": `{"ui": false}`}, false},
		{"another file is deleted", texts{"late/token.json": token, "late/acl.json": "{}", "a.json": removed}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, texts{"a.json": `{"ui": true}`})
			late := filepath.Join(m.dir, "late")
			mount := func(files texts) {
				if err := os.Mkdir(late, 0o700); err != nil {
					t.Fatal(err)
				}
				m.put(files)
			}
			m.Paths = append(m.Paths, late)
			mount(texts{"late/token.json": `{"acl": {"tokens": {"agent": "old"}}}`, "late/acl.json": "{" + aclSettings + "}"})
			m.mustStart(nil)

			m.put(texts{"late": removed})
			_, former := m.restart()
			arrival := NewArrival(&former)

			mount(c.then)
			if _, ends := arrival.Look(m.Load); ends {
				t.Error("the fallback ends while the writer may be at work")
			}
			cfg, ends := arrival.Look(m.Load)
			if ends != c.ends || (ends && cfg.ACL.Tokens.Agent != "new") {
				t.Errorf("the fallback ends: %v, want %v, and then with the new token", ends, c.ends)
			}
		})
	}
}
