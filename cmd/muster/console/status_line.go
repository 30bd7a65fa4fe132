package console

import (
	"fmt"
	"io"
	"time"
)

// StatusLine shows a progress message. On a terminal it rewrites the last line. Otherwise it prints a line every five
// seconds.
type StatusLine struct {
	w        io.Writer
	terminal bool
	shown    bool
	last     time.Time // when the last line was printed, without a terminal
}

// StatusLine returns a status line on standard error.
func (con *Console) StatusLine() *StatusLine {
	return &StatusLine{w: con.Stderr, terminal: con.Terminal(con.Stderr) != nil, last: time.Now()}
}

// Set replaces the text.
func (l *StatusLine) Set(text string) {
	switch {
	case l.terminal:
		fmt.Fprintf(l.w, "\r\x1b[K%s", text)
		l.shown = true
	case time.Since(l.last) >= progressInterval:
		fmt.Fprintln(l.w, text)
		l.last = time.Now()
	}
}

// Clear erases the line, so that other text can be printed.
func (l *StatusLine) Clear() {
	if l.shown {
		fmt.Fprint(l.w, "\r\x1b[K")
		l.shown = false
	}
}
