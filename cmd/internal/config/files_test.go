package config

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var writeFiles = flag.Bool("write-files", false, "write what testdata/files/*.txt expect anew")

var sectionHead = regexp.MustCompile(`(?m)^-- (.+) --\n`)

// section is a part of an archive: a file, or something to do with the files before it and what that prints.
type section struct{ name, text string }

// readArchive takes an archive of testdata/files apart; what stands before the first section explains it.
func readArchive(text string) (about string, sections []section) {
	heads := sectionHead.FindAllStringSubmatchIndex(text, -1)
	for i, h := range heads {
		end := len(text)
		if i+1 < len(heads) {
			end = heads[i+1][0]
		}
		sections = append(sections, section{text[h[2]:h[3]], text[h[1]:end]})
	}
	return text[:heads[0][0]], sections
}

// TestFilesThatPeopleHave reads files as they come from Consul, editors and programs. An archive holds files, symbolic
// links ("-> target") and these, each with what it prints:
//
//	validate PATH...  what `muster validate` says
//	load PATH...      the warnings of an agent that starts with them, and its services and checks
//	same PATH PATH    nothing when both mean the same
func TestFilesThatPeopleHave(t *testing.T) {
	archives, err := filepath.Glob("testdata/files/*.txt")
	if err != nil || len(archives) == 0 {
		t.Fatal("no archives", err)
	}
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			name := filepath.Join(root, name)
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			t.Chdir(t.TempDir())
			about, sections := readArchive(string(text))
			now := about
			for _, s := range sections {
				if got, acted := act(t, strings.Fields(s.name)); !acted {
					place(t, s)
				} else if s.text, got = got, s.text; s.text != got && !*writeFiles {
					t.Errorf("%s\ngot\n%s\nwant\n%s", s.name, s.text, got)
				}
				now += "-- " + s.name + " --\n" + s.text
			}
			if *writeFiles {
				if err := os.WriteFile(name, []byte(now), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// place writes a file or a link.
func place(t *testing.T, s section) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(s.name), 0o700); err != nil {
		t.Fatal(err)
	}
	err := error(nil)
	if target, link := strings.CutPrefix(strings.TrimSpace(s.text), "-> "); link {
		err = os.Symlink(target, s.name)
	} else {
		err = os.WriteFile(s.name, []byte(s.text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// act does what a section names, and returns what that prints; acted is false for files.
func act(t *testing.T, words []string) (printed string, acted bool) {
	t.Helper()
	var out strings.Builder
	switch paths := words[1:]; words[0] {
	case "validate":
		warnings, problems := Validate(paths)
		for _, w := range warnings {
			fmt.Fprintln(&out, "Warning:", w)
		}
		for _, p := range problems {
			fmt.Fprintln(&out, p)
		}
	case "load":
		c, err := loadFiles(t, paths)
		if err != nil {
			fmt.Fprintln(&out, err)
		}
		for _, w := range c.Warnings {
			fmt.Fprintln(&out, "Warning:", w)
		}
		for _, s := range c.Services {
			fmt.Fprintf(&out, "service %s:%d", s.Name, s.Port)
			for _, check := range s.Normalize().Checks {
				fmt.Fprintf(&out, " [%s every %v]", check.Kind(), max(check.Interval, check.TTL))
			}
			fmt.Fprintln(&out)
		}
		for _, check := range c.Checks {
			fmt.Fprintf(&out, "check %s [%s every %v]\n", check.Name, check.Kind(), max(check.Interval, check.TTL))
		}
	case "same":
		a, errA := loadFiles(t, paths[:1])
		b, errB := loadFiles(t, paths[1:])
		a.Warnings, b.Warnings = nil, nil
		for _, err := range []error{errA, errB} {
			if err != nil {
				fmt.Fprintln(&out, err)
			}
		}
		for _, path := range differences(a, b) {
			fmt.Fprintln(&out, "differ in", path)
		}
	default:
		return "", false
	}
	return out.String(), true
}

// loadFiles starts from what a client needs. The host has 127.0.0.1 for every template.
func loadFiles(t *testing.T, paths []string) (Config, error) {
	opts := onHost("10.0.0.5")
	opts.Template = func(string) (string, error) { return "127.0.0.1", nil }
	opts.Paths = append([]string{filepath.Join(write(t, file{"base.json", `{"data_dir": "/d", "retry_join": ["10.0.0.1"]}`}), "base.json")}, paths...)
	return Load(opts)
}
