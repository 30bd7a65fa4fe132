package top

import (
	"strings"
	"unicode/utf8"

	"muster/cmd/internal/terminal"
)

// maxFilter limits the length of the filter, in bytes.
const maxFilter = 100

// handleKey handles a key press.
func (m *Model) handleKey(k Key) Action {
	switch {
	case k.Name == "ctrl+c":
		return Quit
	case k.Name == "ctrl+z":
		return Suspend
	case m.typing:
		m.editFilter(k)
		return Nothing
	case m.help:
		m.help = false
		if k.Name != "q" {
			return Nothing
		}
	}
	switch k.Name {
	case "q":
		return Quit
	case "?":
		m.help = true
	case "p":
		if m.paused {
			return m.resume()
		}
		m.paused = true
	case "f":
		if m.page != checksPage {
			m.onlyFailing = !m.onlyFailing
			m.dirty = true
		}
	case "/":
		m.typing = m.page != checksPage
	case "enter", "right", "l":
		m.open()
	case "esc", "backspace", "left", "h":
		m.back()
	default:
		m.move(k.Name)
	}
	return Nothing
}

// filter returns the filter of the current page.
func (m *Model) filter() *string { return &m.filters[min(m.page, instancesPage)] }

// editFilter handles a key press while the user types the filter.
func (m *Model) editFilter(k Key) {
	f := m.filter()
	switch k.Name {
	case "enter":
		m.typing = false
		return
	case "esc":
		m.typing, *f = false, ""
	case "backspace":
		_, n := utf8.DecodeLastRuneInString(*f)
		*f = (*f)[:len(*f)-n]
	case "ctrl+u":
		*f = ""
	default:
		text := strings.ReplaceAll(terminal.Printable(k.Text), "\n", " ")
		if len(*f)+len(text) > maxFilter {
			return
		}
		*f += text
	}
	m.dirty = true
}

// open opens the row under the cursor.
func (m *Model) open() {
	m.arrange()
	switch {
	case m.page == servicesPage && len(m.serviceRows) > 0:
		m.openService = m.serviceRows[m.services.cursor].key()
		m.page, m.instances, m.filters[instancesPage] = instancesPage, list{}, ""
	case m.page == instancesPage && len(m.instanceRows) > 0:
		i := m.instanceRows[m.instances.cursor]
		m.instances.key = i.key() // pin the cursor to this row, even at the top
		m.page, m.scroll, m.selectedNode, m.selectedID = checksPage, 0, fold(i.node.name), i.id
	}
	m.dirty = true
}

// back clears the filter if one is set, and otherwise returns to the previous page.
func (m *Model) back() {
	switch {
	case m.page == servicesPage || m.page == instancesPage && *m.filter() != "":
		*m.filter() = ""
	default:
		m.page--
	}
	m.dirty = true
}

// move moves the cursor, or scrolls the checks page.
func (m *Model) move(key string) {
	full := m.body()
	by := map[string]int{
		"up": -1, "k": -1, "down": 1, "j": 1, "pgup": -full, "ctrl+b": -full, "pgdown": full, "ctrl+f": full, "space": full,
		"home": -1 << 30, "g": -1 << 30, "end": 1 << 30, "G": 1 << 30,
	}[key]
	if by == 0 {
		return
	}
	m.arrange()
	switch m.page {
	case servicesPage:
		m.services.moveTo(m.services.cursor+by, len(m.serviceRows), m.serviceKey)
	case instancesPage:
		m.instances.moveTo(m.instances.cursor+by, len(m.instanceRows), m.instanceKey)
	case checksPage:
		m.scroll = max(m.scroll+by, 0) // drawing applies the upper limit
	}
}

// selected returns the selected instance, or nil.
func (m *Model) selected() *instance {
	switch {
	case m.cluster == nil:
	case m.page == checksPage: // look it up by name: it may be gone, with another under the cursor
		if n := m.cluster.nodes[m.selectedNode]; n != nil {
			return n.instances[m.selectedID]
		}
	case m.instances.cursor < len(m.instanceRows):
		return m.instanceRows[m.instances.cursor]
	}
	return nil
}

// list is the cursor in a list whose rows get reordered. The cursor follows its row, except at the very top, where it
// stays in place.
type list struct {
	cursor int
	first  int    // first visible row
	key    string // of the row under the cursor; empty at the top
}

// followRow moves the cursor to the new position of its row among n rows.
func (l *list) followRow(n int, key func(int) string) {
	if l.key == "" {
		l.cursor = 0
		return
	}
	for i := range n {
		if key(i) == l.key {
			l.cursor = i
			return
		}
	}
	l.moveTo(l.cursor, n, key) // the row is gone, so keep the position
}

// moveTo puts the cursor on a row, or on the nearest one that exists.
func (l *list) moveTo(row, n int, key func(int) string) {
	l.cursor = max(min(row, n-1), 0)
	l.key = ""
	if l.cursor > 0 {
		l.key = key(l.cursor)
	}
}

// window returns the range of at most height rows to show. It includes the cursor.
func (l *list) window(n, height int) (from, to int) {
	l.first = max(min(l.first, l.cursor, n-height), l.cursor-height+1, 0)
	return l.first, min(l.first+height, n)
}
