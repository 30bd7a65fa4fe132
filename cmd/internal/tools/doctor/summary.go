package doctor

import (
	"fmt"
	"slices"
	"strings"

	"muster/cmd/internal/terminal"
)

// Summary sums findings up in one line, and names the checks that need attention.
func Summary(found []Finding) string {
	counts := map[Level]int{}
	checks := map[Level][]string{}
	for _, f := range found {
		counts[f.Level]++
		if !slices.Contains(checks[f.Level], f.Check) {
			checks[f.Level] = append(checks[f.Level], f.Check)
		}
	}

	var parts []string
	if n := counts[Fail]; n > 0 {
		parts = append(parts, fmt.Sprintf("%s (%s)", terminal.Count(n, "failure"), shortList(checks[Fail])))
	}
	if n := counts[Warn]; n > 0 {
		parts = append(parts, fmt.Sprintf("%s (%s)", terminal.Count(n, "warning"), shortList(checks[Warn])))
	}
	if len(parts) == 0 {
		parts = append(parts, "no problem found")
	}

	parts = append(parts, fmt.Sprintf("%d ok", counts[OK]))
	if n := counts[Skip]; n > 0 {
		parts = append(parts, fmt.Sprintf("%d skipped", n))
	}
	return "Summary: " + strings.Join(parts, ", ")
}
