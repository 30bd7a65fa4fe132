package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog/pkg/checksum"
)

// enrolledServer stands for the file that `muster init` writes.
const enrolledServer = `{"server": true, "node_name": "enrolled", "ui": true, "tls": {}, ` + aclSettings + `}`

func (m *machine) markEnrolled() {
	m.Helper()
	mark := filepath.Join(m.dataDir, EnrolledMark)
	if err := errors.Join(os.MkdirAll(filepath.Dir(mark), 0o700), os.WriteFile(mark, nil, 0o600)); err != nil {
		m.Fatal(err)
	}
}

func TestAnEnrolledHostStaysEnrolled(t *testing.T) {
	t.Parallel()
	const stays, open, stops = "a server with ACLs", "an open client", "no start"

	for _, c := range []struct {
		name string
		now  texts
		lost []string // in the data directory
		want string
	}{
		{"the file is deleted", texts{EnrolmentFile: removed}, nil, stays},
		{"it has no keys", texts{EnrolmentFile: "{}"}, nil, stays},
		{"a stub replaces it", texts{EnrolmentFile: `{"server": true}`}, nil, stays},
		{"it is a link to nothing", texts{EnrolmentFile: dangling}, nil, stays},
		{"other settings are wrong too", texts{EnrolmentFile: removed, "b.json": "{"}, nil, stays},
		{"0.3.0 has saved no copy", texts{EnrolmentFile: removed}, []string{EnrolmentCopy}, stays},
		{"it is emptied, and no accepted files tell", texts{EnrolmentFile: ""}, []string{acceptedName}, stays},
		{"no copy is left", texts{EnrolmentFile: removed}, []string{EnrolmentCopy, acceptedName}, stops},
		{"the host leaves on purpose", texts{EnrolmentFile: removed}, []string{EnrolledMark}, open},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, nil)
			m.markEnrolled()
			m.mustStart(texts{"a.json": `{"server": false}`, EnrolmentFile: enrolledServer, "site.json": `{"ui": false}`})

			m.put(c.now)
			for _, name := range c.lost {
				if err := os.Remove(filepath.Join(m.dataDir, name)); err != nil {
					t.Fatal(err)
				}
			}

			for range 2 {
				_, cfg := m.restart()
				got := open
				if cfg.Origin == nil {
					got = stops
				} else if cfg.Server && cfg.ACL.Mode().DefaultDeny {
					got = stays
				}

				if got != c.want {
					t.Fatalf("%s, want %s", got, c.want)
				}
				if cfg.UI {
					t.Error("site.json no longer overrides the enrolment")
				}
			}
		})
	}
}

func TestValidateWarnsOfLostContent(t *testing.T) {
	t.Parallel()
	m := newMachine(t, nil)
	m.markEnrolled()
	m.mustStart(texts{
		"a.json": fmt.Sprintf(`{"data_dir": %q}`, m.dataDir), EnrolmentFile: enrolledServer,
		"emptied.json": `{"ui": true}`, "placeholder.json": "",
	})
	m.put(texts{EnrolmentFile: removed, "emptied.json": ""})

	warnings, problems := Validate(m.Paths)
	for part, want := range map[string]bool{"enrolment.json: is missing": true, "emptied.json: is empty": true, "placeholder": false} {
		if strings.Contains(strings.Join(warnings, "\n"), part) != want || len(problems) > 0 {
			t.Errorf("warns of %q: want %v, got %q and %v", part, want, warnings, problems)
		}
	}

	if warnings, _ := Validate([]string{filepath.Join(m.dir, "a.json")}); len(warnings) > 0 {
		t.Errorf("a single file gets %q", warnings)
	}
}

func TestFormatOfTheEnrolmentCopy(t *testing.T) {
	t.Parallel()
	ofVersion := func(n int) string {
		return string(checksum.PrependHeader(fmt.Appendf(nil, `{"Version":%d,"Path":"/enrolment.json","Text":"deny"}`, n)))
	}

	for _, c := range []struct{ name, file, want string }{
		{"version 1", ofVersion(1), "deny"},
		{"a later version", ofVersion(2), ""},
		{"a flipped bit", strings.Replace(ofVersion(1), "deny", "denx", 1), ""},
	} {
		m := newMachine(t, nil)
		m.markEnrolled()
		if err := os.WriteFile(filepath.Join(m.dataDir, EnrolmentCopy), []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}

		got, err := savedEnrolment(m.dataDir)
		if string(got.text) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: %q and %v, want %q", c.name, got.text, err, c.want)
		}
	}
}

func TestAnEnrolmentOutlastsAReloadOfTheLastRelease(t *testing.T) {
	t.Parallel()
	m := newMachine(t, nil)
	m.markEnrolled()
	record := accepted{Started: &[]acceptedFile{{Path: filepath.Join(m.dir, EnrolmentFile), Text: enrolledServer}}}
	if err := record.save(m.dataDir); err != nil {
		t.Fatal(err)
	}

	for _, start := range []string{"first", "second"} {
		if cfg := m.mustStart(nil); !cfg.Server || !cfg.ACL.Mode().DefaultDeny {
			t.Errorf("the %s start gives no server with ACLs", start)
		}
	}
}
