package top

import (
	"strings"

	"muster/cmd/internal/terminal"
)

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
