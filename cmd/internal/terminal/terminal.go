// Package terminal prepares text for a terminal. It removes control characters and fits text to a width in cells.
package terminal

import (
	"fmt"
	"strings"
	"unicode"

	"charm.land/lipgloss/v2"
)

// Printable replaces all unprintable characters except newlines by spaces, so that untrusted text cannot control the
// terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

// WithoutControls is like Printable, for output that scripts also read. It replaces only control characters other than
// tab and newline, and characters that change the direction of text.
func WithoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && r != '\t' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			return ' '
		}
		return r
	}, text)
}

// OneLine is like Printable, but also replaces newlines, so that the text cannot forge lines.
func OneLine(text string) string { return strings.ReplaceAll(Printable(text), "\n", " ") }

// Count formats n with a noun, and adds "s" unless n is 1.
func Count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Width returns the number of cells that one line of printable text takes. A wide character takes two.
func Width(text string) int {
	if printableASCII(text) {
		return len(text)
	}
	return lipgloss.Width(text)
}

// Cut splits one line of printable text after the characters that fit into width cells. Unless the text is empty, head
// has at least one character.
func Cut(text string, width int) (head, rest string) {
	if printableASCII(text) {
		n := min(max(width, 1), len(text))
		return text[:n], text[n:]
	}
	head = lipgloss.NewStyle().Inline(true).MaxWidth(max(width, 1)).Render(text)
	if head == "" || !strings.HasPrefix(text, head) { // a wide character in a width of one
		for i := range text {
			if i > 0 {
				return text[:i], text[i:]
			}
		}
		return text, ""
	}
	return head, text[len(head):]
}

// Clip shortens one line of printable text to at most width cells. An ellipsis marks the cut.
func Clip(text string, width int) string {
	switch {
	case Width(text) <= width:
		return text
	case width <= 0:
		return ""
	case width == 1:
		return "…"
	}
	head, _ := Cut(text, width-1)
	if Width(head) > width-1 {
		head = ""
	}
	return head + "…"
}

// Pad clips or pads one line of printable text to exactly width cells. If right is set, it aligns the text to the
// right.
func Pad(text string, width int, right bool) string {
	text = Clip(text, width)
	blanks := strings.Repeat(" ", max(width-Width(text), 0))
	if right {
		return blanks + text
	}
	return text + blanks
}

// printableASCII reports whether text has only printable ASCII, so that each byte takes one cell.
func printableASCII(text string) bool {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return false
		}
	}
	return true
}
