//go:build linux

package replay

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link    = regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)\s]*))?\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`) // removed from a heading to get its anchor
)

// anchors returns the anchors of a page's headings.
func anchors(t *testing.T, page string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for _, m := range heading.FindAllSubmatch(text, -1) {
		all[strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(string(m[1])), ""), " ", "-")] = true
	}
	return all
}

// TestLinks checks that all relative links and their anchors exist, in the packages too.
func TestLinks(t *testing.T) {
	for _, page := range pages(t) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllSubmatch(text, -1) {
			path, anchor := string(m[1]), string(m[2])
			if strings.Contains(path, "://") {
				continue
			}
			to := page
			if path != "" {
				to = filepath.Join(filepath.Dir(page), path)
			}
			if strings.HasPrefix(page, manualDir) && !strings.HasPrefix(to, manualDir) {
				t.Errorf("%s links to %s, which agents do not serve: write the path without a link", filepath.Base(page), path)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: %s: %v", filepath.Base(page), m[0], err)
			} else if anchor != "" && !anchors(t, to)[anchor] {
				t.Errorf("%s: %s has no such heading", filepath.Base(page), m[0])
			}
		}
	}
}

// printedLink matches a page of the manual, and perhaps a heading, in a message, a script of the UI or an alert.
var printedLink = regexp.MustCompile(
	`(?:\bdocs/([a-z/-]+\.md)|\b((?:use|run|fix|integrate|reference)/[a-z-]+\.md))(?:#([a-z0-9_-]+))?`)

// The manual has no redirects, so a page or heading that moves must take these links with it.
func TestPrintedLinks(t *testing.T) {
	found := 0

	for _, path := range filesThatPrintLinks(t) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		for _, m := range printedLink.FindAllStringSubmatch(string(text), -1) {
			found++
			page := filepath.Join(manualDir, cmp.Or(m[1], m[2]))
			anchor := m[3]

			if _, err := os.Stat(page); err != nil {
				t.Errorf("%s: %s is no page of the manual", path, m[0])
			} else if anchor != "" && !anchors(t, page)[anchor] {
				t.Errorf("%s: %s has no such heading", path, m[0])
			}
		}
	}

	if found == 0 {
		t.Error("the test finds no links")
	}
}

// filesThatPrintLinks returns the sources of the program, and the files for Prometheus.
func filesThatPrintLinks(t *testing.T) []string {
	t.Helper()

	var files []string
	collect := func(path string, _ fs.DirEntry, err error) error {
		isSource := slices.Contains([]string{".go", ".js", ".html", ".yml", ".json"}, filepath.Ext(path))
		if isSource && !strings.HasSuffix(path, "_test.go") {
			files = append(files, path)
		}
		return err
	}

	for _, dir := range []string{"catalog", "cmd", "consensus", "dns", "metrics", "probes", "contrib/prometheus"} {
		if err := filepath.WalkDir(filepath.Join(repoRoot, dir), collect); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func TestIndexListsEveryPageOnce(t *testing.T) {
	index, err := os.ReadFile(filepath.Join(repoRoot, "contrib/docs/index.md"))
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]int{"index.md": 1}
	for _, m := range link.FindAllSubmatch(index, -1) {
		if !strings.Contains(string(m[0]), "#") { // a link to a section is not an entry
			listed[string(m[1])]++
		}
	}
	for _, page := range manualPages(t) {
		name := strings.TrimPrefix(page, manualDir)
		if listed[name] != 1 {
			t.Errorf("index.md lists %s %d times", name, listed[name])
		}
	}
}
