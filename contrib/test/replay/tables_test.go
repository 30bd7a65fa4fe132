//go:build linux

package replay

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	ruler = regexp.MustCompile(`^\|( *:?-+:? *\|)+$`)
	code  = regexp.MustCompile("`[^`]*`")
)

// tableFaults reports tables that would render as plain text, and rows with the wrong number of cells.
func tableFaults(text string) (faults []string) {
	fenced, head := false, 0 // head is the 1-based line of the table's header
	columns := 0
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "```") {
			fenced = !fenced
		}
		if fenced || !strings.HasPrefix(line, "|") {
			head = 0
			continue
		}
		cells := strings.Count(code.ReplaceAllString(line, ""), "|") - 1
		switch {
		case head == 0:
			head, columns = i+1, cells
			if i+1 == len(lines) || !ruler.MatchString(strings.TrimSpace(lines[i+1])) {
				faults = append(faults, fmt.Sprintf("%d: no line |---| follows the table header", i+1))
			}
		case cells != columns:
			faults = append(faults, fmt.Sprintf("%d: %d cells in a table of %d columns", i+1, cells, columns))
		}
	}
	return faults
}

func TestTables(t *testing.T) {
	for _, page := range pages(t) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, fault := range tableFaults(string(text)) {
			t.Errorf("%s:%s", filepath.Base(page), fault)
		}
	}
}

func TestTableFaults(t *testing.T) {
	for text, want := range map[string][]string{
		"| a | b |\n|---|---|\n| `x|y` | 2 |":       nil,
		"```\n| a |\n```":                           nil,
		"| a | b |\n| 1 | 2 |":                      {"1: no line |---| follows the table header"},
		"| a | b |\n|---|---|\n\n| 1 | 2 |":         {"4: no line |---| follows the table header"},
		"  | a | b |\n  |---|---|\n  | 1 | 2 | 3 |": {"3: 3 cells in a table of 2 columns"},
	} {
		if got := tableFaults(text); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
