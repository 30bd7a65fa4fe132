package console

import (
	"io"
	"os"

	"golang.org/x/term"
)

// Terminal returns the terminal behind w. It returns nil if w is not a terminal, or if TERM is "dumb".
func (con *Console) Terminal(w io.Writer) *os.File {
	if sticky, is := w.(*stickyErrWriter); is {
		w = sticky.w
	}
	f, isFile := w.(*os.File)
	if !isFile || con.Env("TERM") == "dumb" || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return f
}

// Colour reports whether output to w may be coloured (https://no-color.org).
func (con *Console) Colour(w io.Writer) bool {
	return con.Env("NO_COLOR") == "" && con.Terminal(w) != nil
}
