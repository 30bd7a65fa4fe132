package top

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"muster/cmd/internal/terminal"
)

// cursorMark precedes the row under the cursor.
const cursorMark = "> "

var (
	changedColumn   = column{heading: "CHANGED", right: true, drop: 5}
	instanceColumns = []column{
		{heading: "STATUS"}, {heading: "INSTANCE", minWidth: 10, fill: true}, {heading: "NODE", minWidth: 8, maxWidth: 30, drop: 1},
		{heading: "ADDRESS", minWidth: 8, maxWidth: 40, drop: 2}, {heading: "CHANGED", right: true, drop: 3},
	}
	eventColumns = []column{
		{heading: "TIME"}, {heading: "SERVICE", minWidth: 8, maxWidth: 24}, {heading: "INSTANCE", minWidth: 8, maxWidth: 32, drop: 2},
		{heading: "CHECK", minWidth: 6, maxWidth: 28, drop: 3}, {heading: "CHANGE"}, {heading: "OUTPUT", minWidth: 12, fill: true, drop: 4},
	}
)

// titleLine returns the line above a list: its subject, the active filters and the health counts.
func (m *Model) titleLine(text, health string) string {
	segments := []segment{{text, title}}
	if m.onlyFailing {
		segments = append(segments, segment{"only failing ones", caution})
	}
	if f := *m.filter(); f != "" && !m.typing {
		segments = append(segments, segment{"/" + f, caution})
	}
	segments = append(segments, segment{health, normal})
	return strings.Join(m.paint.flow(segments, m.width, 1), "")
}

// serviceLines draws the list of services: title, column headings, and the rows around the cursor.
func (m *Model) serviceLines(height int) []string {
	if m.cluster == nil {
		return nil
	}
	text := terminal.Count(len(m.cluster.services), "service")
	if len(m.serviceRows) != len(m.cluster.services) {
		text = fmt.Sprintf("%d of %s", len(m.serviceRows), text)
	}
	health := formatCounts(m.cluster.count)
	if health != "" {
		all := 0
		for _, n := range m.cluster.count {
			all += n
		}
		health = terminal.Count(all, "instance") + ": " + health
	}
	from, to := m.services.window(len(m.serviceRows), height)
	var cells [][]string
	for _, s := range m.serviceRows[from:to] {
		row := append(m.countCells(s), m.ago(s.changeTime))
		row[0] = withRemark(s.name, s.answer.explanation())
		cells = append(cells, row)
	}
	return append([]string{m.titleLine(text, health)}, m.list(append(m.countColumns(), changedColumn), cells, m.services.cursor-from, func(i int) style { return styleOf(m.serviceRows[from+i].level()) })...)
}

// countColumns returns the columns of a service's name and counts. MAINT is there only while an instance is in maintenance.
func (m *Model) countColumns() []column {
	columns := []column{
		{heading: "SERVICE", minWidth: 12, fill: true}, {heading: "PASS", right: true, drop: 4},
		{heading: "WARN", right: true, drop: 3}, {heading: "CRIT", right: true, drop: 1},
	}
	if m.cluster.count[maintenance] > 0 {
		columns = append(columns, column{heading: "MAINT", right: true, drop: 2})
	}
	if m.exceptions() != nil {
		columns = append(columns, column{heading: "DNS", right: true})
	}
	return columns
}

// countCells returns a service's cells for countColumns.
func (m *Model) countCells(s *service) []string {
	cells := []string{terminal.OneLine(s.name), strconv.Itoa(s.count[passing]), strconv.Itoa(s.count[warning]), strconv.Itoa(s.count[critical])}
	if m.cluster.count[maintenance] > 0 {
		cells = append(cells, strconv.Itoa(s.count[maintenance]))
	}
	if m.exceptions() != nil {
		cells = append(cells, strconv.Itoa(s.inDNS()))
	}
	return cells
}

// list draws the column headings and the visible rows of a list.
func (m *Model) list(columns []column, cells [][]string, cursor int, rowStyle func(int) style) []string {
	if len(cells) == 0 {
		return []string{m.paint.draw(faint, terminal.Clip("  none", m.width))}
	}
	lines := table(columns, cells, m.width-len(cursorMark))
	for i, line := range lines {
		switch at := i - 1; {
		case i == 0:
			lines[i] = m.paint.draw(faint, terminal.Clip("  "+line, m.width))
		case at == cursor:
			lines[i] = m.paint.draw(highlight, terminal.Pad(cursorMark+line, m.width, false))
			if m.paint[highlight] == nil {
				lines[i] = terminal.Clip(cursorMark+line, m.width)
			}
		default:
			lines[i] = m.paint.draw(rowStyle(at), terminal.Clip("  "+line, m.width))
		}
	}
	return lines
}

// instanceLines draws the list of a service's instances.
func (m *Model) instanceLines(height int) []string {
	if m.cluster == nil {
		return nil
	}
	s := m.cluster.services[m.openService]
	if s == nil {
		return []string{m.titleLine(terminal.OneLine(m.openService)+" has no instances any more", "")}
	}
	text := terminal.OneLine(s.name) + ", " + terminal.Count(len(s.instances), "instance")
	if len(m.instanceRows) != len(s.instances) {
		text = fmt.Sprintf("%s, %d of %s", terminal.OneLine(s.name), len(m.instanceRows), terminal.Count(len(s.instances), "instance"))
	}
	from, to := m.instances.window(len(m.instanceRows), height)
	var cells [][]string
	for _, i := range m.instanceRows[from:to] {
		cells = append(cells, []string{
			i.level.String(), withRemark(i.id, s.answer.notes[i]), terminal.OneLine(i.node.name),
			terminal.OneLine(i.endpoint()), m.ago(i.changeTime),
		})
	}

	styleOfRow := func(i int) style { return styleOf(m.instanceRows[from+i].concern()) }
	lines := m.list(instanceColumns, cells, m.instances.cursor-from, styleOfRow)
	return append([]string{m.titleLine(text, formatCounts(s.count))}, lines...)
}

// eventLines draws the pane of changes, newest first.
func (m *Model) eventLines(height int) []string {
	if height == 0 {
		return nil
	}
	lines := []string{m.rule("changes")}
	var shown []event
	for i := len(m.events) - 1; i >= 0 && len(shown) < height-1; i-- {
		shown = append(shown, m.events[i])
	}
	var cells [][]string
	for i := range shown {
		cells = append(cells, shown[i].cells())
	}
	for i, line := range table(eventColumns, cells, m.width) {
		if i > 0 {
			lines = append(lines, m.paint.draw(styleOf(shown[i-1].level), line))
		}
	}
	if len(shown) == 0 {
		lines = append(lines, m.paint.draw(faint, terminal.Clip("none yet", m.width)))
	}
	return lines
}

func (e *event) cells() []string {
	where, service := e.node, e.service
	if e.instance != "" {
		where += "/" + e.instance
	}
	if service == "" {
		service = "-"
	}
	change := e.to
	if e.from != "" {
		change = e.from + " → " + e.to
	}
	output := cmp.Or(terminal.ShortCause(e.output), firstLine(e.output))
	return []string{e.at.Format(timeLayout), terminal.OneLine(service), terminal.OneLine(where), terminal.OneLine(e.check), change, output}
}

// checkPane draws the pane with the checks of the instance under the cursor.
func (m *Model) checkPane(height int) []string {
	i := m.selected()
	if height == 0 || i == nil {
		return nil
	}
	lines := m.checkLines(i, height)
	if len(lines) > height-1 {
		lines[height-2] = m.paint.draw(faint, terminal.Clip("more: enter", m.width))
	}
	return append([]string{m.rule("checks of " + terminal.OneLine(i.node.name+"/"+i.id))}, lines...)
}

// checkPage draws the checks page: a title and as many lines as fit.
func (m *Model) checkPage(height int) []string {
	i := m.selected()
	if i == nil {
		return []string{m.paint.draw(bad, terminal.Clip(terminal.OneLine(m.selectedNode+"/"+m.selectedID)+" is gone", m.width))}
	}
	text := fmt.Sprintf("%s on %s, %s: %v", i.id, i.node.name, i.endpoint(), i.level)
	lines := m.checkLines(i, m.scroll+height)
	m.scroll = max(min(m.scroll, len(lines)-height), 0)
	return append([]string{m.paint.draw(title, terminal.Clip(terminal.OneLine(text), m.width))}, lines[m.scroll:]...)
}

// checkLines returns an instance's checks with their wrapped output, in at most limit lines.
func (m *Model) checkLines(i *instance, limit int) []string {
	const indent = "    "
	var lines []string
	for _, c := range i.sorted() {
		text := fmt.Sprintf("%-8v  %s", c.level, terminal.OneLine(c.label()))
		if c.id != c.label() {
			text += " (" + terminal.OneLine(c.id) + ")"
		}
		if c.serviceID == "" {
			text += ", of the node"
		}
		lines = append(lines, m.paint.draw(styleOf(c.level), terminal.Clip(text, m.width)))
		for line := range strings.Lines(strings.TrimSpace(terminal.Printable(terminal.RewordFlaky(c.output)))) {
			for rest := strings.TrimRight(line, " \n"); rest != "" && len(lines) < limit; {
				var head string
				head, rest = terminal.Cut(rest, m.width-len(indent))
				lines = append(lines, terminal.Clip(indent+head, m.width))
			}
		}
		if len(lines) >= limit {
			return lines[:limit]
		}
	}
	if len(lines) == 0 {
		lines = append(lines, m.paint.draw(faint, terminal.Clip("no checks: it counts as passing", m.width)))
	}
	return lines
}
