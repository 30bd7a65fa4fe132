//go:build linux

package replay

import (
	"os"
	"path/filepath"
	"regexp"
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
