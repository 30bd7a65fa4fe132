package top

import (
	"strings"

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
func styleOf(l level) style { return [...]style{normal, caution, bad}[l] }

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
