package top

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
