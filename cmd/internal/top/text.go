package top

import (
	"fmt"
	"math"
	"strings"
	"time"

	"muster/cmd/internal/terminal"
)

// firstLine returns the first non-empty line of a check's output.
func firstLine(output string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(output), "\n")
	return terminal.Printable(line)
}

// formatAge formats a duration as "12 s", "3 min", "5 h" or "2 d".
func formatAge(d time.Duration) string {
	switch d = max(d, 0); {
	case d < time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d d", d/(24*time.Hour))
}

// ago formats the time since a change, or "-" if the change was before top started.
func (m *Model) ago(t changeTime) string {
	if t.at.IsZero() {
		return "-"
	}
	return formatAge(m.now.Sub(t.at)) + " ago"
}

// formatLatency formats the latency of a query, or "-" for NaN.
func formatLatency(seconds float64) string {
	switch {
	case math.IsNaN(seconds):
		return "-"
	case seconds < 1e-3:
		return fmt.Sprintf("%.0f µs", seconds*1e6)
	case seconds < 1:
		return fmt.Sprintf("%.1f ms", seconds*1e3)
	}
	return fmt.Sprintf("%.1f s", seconds)
}

// formatCounts formats the number of instances per level, worst first.
func formatCounts(counts [numLevels]int) string {
	var parts []string
	for l := critical; l >= passing; l-- {
		if counts[l] > 0 {
			parts = append(parts, fmt.Sprintf("%d %v", counts[l], l))
		}
	}
	return strings.Join(parts, ", ")
}
