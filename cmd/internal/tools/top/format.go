package top

import (
	"fmt"
	"math"
	"strings"
	"time"

	"charm.land/lipgloss/v2"

	"muster/cmd/internal/terminal"
)

// style is the emphasis of a piece of text.
type style int

const (
	normal style = iota
	title
	faint
	good
	caution
	bad
	highlight
	numStyles
)

// styleOf returns the style for a level. Passing rows are not highlighted.
func styleOf(l level) style { return [...]style{normal, caution, bad, faint}[l] }

// painter renders styles. Without colours it leaves text unchanged.
type painter [numStyles]*lipgloss.Style

func newPainter(colour bool) painter {
	if !colour {
		return painter{}
	}
	ptr := func(s lipgloss.Style) *lipgloss.Style { return &s }
	foreground := func(c string) *lipgloss.Style { return ptr(lipgloss.NewStyle().Foreground(lipgloss.Color(c))) }
	return painter{
		title: ptr(lipgloss.NewStyle().Bold(true)), faint: ptr(lipgloss.NewStyle().Faint(true)),
		good: foreground("2"), caution: foreground("3"), bad: foreground("1"), // from the terminal's own palette
		highlight: ptr(lipgloss.NewStyle().Reverse(true)),
	}
}

func (p *painter) draw(t style, text string) string {
	if p[t] == nil {
		return text
	}
	return p[t].Render(text)
}

// segment is a part of a line. Its text must be printable.
type segment struct {
	text  string
	style style
}

// flow fills lines of the given width with segments, without splitting any. It drops the segments that do not fit.
func (p *painter) flow(segments []segment, width, lines int) []string {
	var out []string
	var line strings.Builder
	used := 0
	for _, seg := range segments {
		if seg.text == "" {
			continue
		}
		text := terminal.Clip(seg.text, width)
		cells := terminal.Width(text)
		if used > 0 && used+len(gap)+cells > width {
			out = append(out, line.String())
			line.Reset()
			used = 0
		}
		if len(out) == lines {
			return out
		}
		if used > 0 {
			line.WriteString(gap)
			used += len(gap)
		}
		line.WriteString(p.draw(seg.style, text))
		used += cells
	}
	if used > 0 {
		out = append(out, line.String())
	}
	return out
}

// column describes a table column and how it gives way on a narrow screen.
type column struct {
	heading  string
	right    bool // align to the right
	minWidth int  // narrowest width; 0 means that it never shrinks
	maxWidth int  // widest natural width; 0 means no limit
	drop     int  // the column with the highest value is dropped first; 0 means never
	fill     bool // takes the remaining width
}

// gap separates columns.
const gap = "  "

// table lays out rows of printable text in the given width, or in their natural width if that is 0. The first line has
// the headings.
func table(columns []column, rows [][]string, width int) []string {
	widths := naturalWidths(columns, rows)
	shown := make([]bool, len(columns))
	for i := range shown {
		shown[i] = true
	}
	if width > 0 {
		fit(columns, widths, shown, width)
	}
	lines := make([]string, 0, len(rows)+1)
	line := func(cell func(i int) string) {
		var cells []string
		for i, c := range columns {
			if shown[i] {
				cells = append(cells, terminal.Pad(cell(i), widths[i], c.right))
			}
		}
		text := strings.TrimRight(strings.Join(cells, gap), " ")
		if width > 0 {
			text = terminal.Clip(text, width)
		}
		lines = append(lines, text)
	}
	line(func(i int) string { return columns[i].heading })
	for _, row := range rows {
		line(func(i int) string { return row[i] })
	}
	return lines
}

// naturalWidths returns the widths of the columns on a screen that is wide enough.
func naturalWidths(columns []column, rows [][]string) []int {
	widths := make([]int, len(columns))
	for i, c := range columns {
		widths[i] = terminal.Width(c.heading)
		for _, row := range rows {
			widths[i] = max(widths[i], terminal.Width(row[i]))
		}
		if c.maxWidth > 0 {
			widths[i] = min(widths[i], c.maxWidth)
		}
	}
	return widths
}

// floor returns how far the column can shrink from the given width.
func (c column) floor(width int) int {
	if c.minWidth == 0 {
		return width
	}
	return min(width, c.minWidth)
}

// fit drops and resizes columns so that the table fills width, as far as possible.
func fit(columns []column, widths []int, shown []bool, width int) {
	for {
		needs, last := -len(gap), -1
		for i, c := range columns {
			if !shown[i] {
				continue
			}
			needs += len(gap) + c.floor(widths[i])
			if c.drop > 0 && (last < 0 || c.drop > columns[last].drop) {
				last = i
			}
		}
		if needs <= width || last < 0 {
			break
		}
		shown[last] = false
	}
	spread(columns, widths, shown, width)
}

// spread shrinks the columns with the most spare width, and gives any remainder to the fill column.
func spread(columns []column, widths []int, shown []bool, width int) {
	left := width + len(gap)
	for i := range columns {
		if shown[i] {
			left -= widths[i] + len(gap)
		}
	}
	for ; left < 0; left++ {
		wide, spare := -1, 0
		for i, c := range columns {
			if more := widths[i] - c.floor(widths[i]); shown[i] && more > spare {
				wide, spare = i, more
			}
		}
		if wide < 0 {
			return
		}
		widths[wide]--
	}
	for i, c := range columns {
		if shown[i] && c.fill {
			widths[i] += left
			return
		}
	}
}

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
	for _, l := range byUrgency {
		if counts[l] > 0 {
			parts = append(parts, fmt.Sprintf("%d %v", counts[l], l))
		}
	}
	return strings.Join(parts, ", ")
}
