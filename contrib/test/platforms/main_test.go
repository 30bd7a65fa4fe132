package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindsErrorsOfAnotherSystem(t *testing.T) {
	const usesLinux = "\n\nfunc _() { onlyLinux() }\n"
	sound := map[string]string{
		"go.mod":           "module example\n\ngo 1.27\n",
		"a/a.go":           "package a\n\ntype T int\n",
		"a/a_linux.go":     "package a\n\nfunc onlyLinux() {}\n",
		"a/export_test.go": "package a\n\nfunc Hidden(T) {}\n",
		"a/sound_test.go":  "package a_test\n\nimport (\"example/a\"; \"example/b\")\n\nfunc _() { a.Hidden(b.V) }\n",
		"b/b.go":           "package b\n\nimport \"example/a\"\n\nvar V a.T\n",
	}
	faulty := map[string]string{
		"a/product.go":       "package a" + usesLinux,
		"a/internal_test.go": "package a" + usesLinux,
		"a/external_test.go": "package a_test" + usesLinux,
		"a/long_test.go":     "//go:build long\n\npackage a" + usesLinux,
		"a/full_test.go":     "//go:build full\n\npackage a" + usesLinux,
		"a/default_test.go":  "//go:build !full\n\npackage a" + usesLinux,
	}

	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	writeFiles(t, sound)
	writeFiles(t, faulty)

	err := check(newTrees(), "darwin/arm64")
	if err == nil {
		t.Fatal("the check finds no error")
	}

	for name := range faulty {
		if n := strings.Count(err.Error(), name+":"); n != 1 {
			t.Errorf("%s is reported %d times, want once:\n%v", name, n, err)
		}
	}
	for name := range sound {
		if strings.Contains(err.Error(), name+":") {
			t.Errorf("%s has no error, but is reported:\n%v", name, err)
		}
	}
}

func TestFindsConstantsThatOverflow32Bits(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	writeFiles(t, map[string]string{
		"go.mod": "module example\n\ngo 1.27\n",
		"a.go":   "package a\n\nfunc hash(i int) int { return i * 2654435761 }\n",
	})

	if err := check(newTrees(), "linux/arm64"); err != nil {
		t.Errorf("the constant fits 64 bits, but the check says: %v", err)
	}

	err := check(newTrees(), "linux/arm")
	if err == nil || !strings.Contains(err.Error(), "overflows int") {
		t.Errorf("the check for 32 bits returns %v, want an overflow", err)
	}
}

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}

		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
