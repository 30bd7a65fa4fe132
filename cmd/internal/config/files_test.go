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

// section is a part of an archive: a file, or a command with its expected output.
type section struct{ name, text string }

// readArchive parses an archive of testdata/files. The text before the first section describes it.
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

// TestRealWorldFiles reads files as Consul, editors and generators produce them. An archive holds files, symbolic links
// ("-> target") and commands with their expected output.
//
// "validate PATH..." prints what `muster validate` does. "load PATH..." prints the warnings, services and checks of an
// agent. "same PATH PATH" prints nothing if both files mean the same.
func TestRealWorldFiles(t *testing.T) {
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
				if got, acted := runSection(t, strings.Fields(s.name)); !acted {
					writeSection(t, s)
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

// writeSection creates a file or a link.
func writeSection(t *testing.T, s section) {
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

// runSection runs the command of a section and returns its output. acted is false for files.
func runSection(t *testing.T, words []string) (printed string, acted bool) {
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

// loadFiles loads files on top of a minimal client config. Every template evaluates to 127.0.0.1.
func loadFiles(t *testing.T, paths []string) (Config, error) {
	opts := onHost("10.0.0.5")
	opts.Template = func(string) (string, error) { return "127.0.0.1", nil }
	opts.Paths = append([]string{filepath.Join(write(t, file{"base.json", `{"data_dir": "/d", "retry_join": ["10.0.0.1"]}`}), "base.json")}, paths...)
	return Load(opts)
}
