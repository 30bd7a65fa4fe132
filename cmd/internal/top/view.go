package top

import (
	"strings"

	"muster/cmd/internal/terminal"
)

// layout divides the lines of the screen.
type layout struct {
	header []string // the rendered header
	body   int      // rows of the list or lines of text, without the title and the column headings
	pane   int      // lines of the lower pane, including its title; 0 for no pane
	footer int
}

// layout computes the layout. A short screen gets no pane and a smaller header.
func (m *Model) layout() layout {
	lines := 2
	switch {
	case m.height >= 20:
		lines = 5
	case m.height >= 14:
		lines = 3
	}
	l := layout{header: m.paint.flow(m.header(), m.width, lines)}
	if m.height >= 8 {
		l.header = append(l.header, m.paint.flow(m.dns(), m.width, 1)...)
	}
	if m.typing || m.height >= 14 {
		l.footer = 1
	}
	if m.height >= 16 {
		switch m.page {
		case servicesPage:
			l.pane = m.height / 3
		case instancesPage:
			l.pane = m.height * 2 / 5
		}
	}
	l.body = m.height - len(l.header) - 1 - l.pane - l.footer
	if m.page != checksPage {
		l.body-- // the column headings
	}
	l.body = max(l.body, 1)
	return l
}

// body returns how many rows fit on the screen.
func (m *Model) body() int { return m.layout().body }

// View renders the screen as lines separated by newlines. It never exceeds the terminal's size.
func (m *Model) View() string {
	m.arrange()
	lines := m.helpLines()
	if !m.help {
		lines = m.lines()
	}
	if len(lines) > m.height {
		lines = lines[:max(m.height, 0)]
	}
	return strings.Join(lines, "\n")
}

func (m *Model) lines() []string {
	l := m.layout()
	var body, pane []string
	heading := 1
	switch m.page {
	case servicesPage:
		body, pane = m.serviceLines(l.body), m.eventLines(l.pane)
		heading++
	case instancesPage:
		body, pane = m.instanceLines(l.body), m.checkPane(l.pane)
		heading++
	case checksPage:
		body = m.checkPage(l.body)
	}
	lines := append(l.header, padLines(body, l.body+heading)...)
	lines = append(lines, padLines(pane, l.pane)...)
	if l.footer > 0 {
		lines = append(lines, m.footer())
	}
	return lines
}

// padLines pads or truncates lines to exactly n.
func padLines(lines []string, n int) []string {
	for len(lines) < n {
		lines = append(lines, "")
	}
	return lines[:n]
}

// rule draws a horizontal line with a title.
func (m *Model) rule(text string) string {
	text = terminal.Clip("── "+text+" ", m.width)
	return m.paint.draw(faint, text+strings.Repeat("─", max(m.width-terminal.Width(text), 0)))
}

// footer draws the filter while it is being typed, and otherwise the key hints.
func (m *Model) footer() string {
	if m.typing {
		text := "/" + *m.filter()
		if over := terminal.Width(text) + 1 - m.width; over > 0 { // keep the end visible, where the user types
			_, text = terminal.Cut(text, over)
		}
		return m.paint.draw(title, text) + m.paint.draw(highlight, "_")
	}
	keys := "q quit  ? help  / filter  f failing  p pause  enter open"
	if m.page != servicesPage {
		keys = "esc back  " + keys
	}
	return m.paint.draw(faint, terminal.Clip(keys, m.width))
}

// helpLines returns the help page.
func (m *Model) helpLines() []string {
	text := `muster top: the worst first

up down j k PgUp PgDn Home End   move
enter   open: instances, then checks
esc     back
/       filter by words
f       only failing ones
p       pause, and go on
q       quit
ctrl-z  suspend

An instance is as bad as the worst of
its checks and its node's. DNS is what
the agent was asked between two looks;
"cached" is the share of answers from
its cache. Changes are those seen since
this was started.

Any key goes back.`
	var out []string
	for line := range strings.Lines(text) {
		out = append(out, terminal.Clip(strings.TrimSuffix(line, "\n"), m.width))
	}
	return out
}
