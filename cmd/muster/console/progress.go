package console

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/schollz/progressbar/v3"
)

// progressInterval is the time between progress lines when there is no terminal.
const progressInterval = 5 * time.Second

// Progress reports the progress of a long transfer. On a terminal it draws a bar, which End erases. Otherwise it prints
// a line every five seconds. It counts and discards the bytes written to it.
type Progress struct {
	what   string
	rows   bool  // it counts rows instead of bytes
	total  int64 // negative if unknown
	done   atomic.Int64
	bar    *progressbar.ProgressBar // nil without a terminal
	End    func()
	finish sync.WaitGroup
}

// Progress starts reporting on standard error. Call End before you write anything else.
func (con *Console) Progress(what string, total int64) *Progress {
	return newProgress(con.Stderr, con.Terminal(con.Stderr) != nil, what, total)
}

// RowProgress is like Progress, for rows that are counted with Add.
func (con *Console) RowProgress(what string, total int) *Progress {
	return (&Progress{what: what, rows: true, total: int64(total)}).start(con.Stderr, con.Terminal(con.Stderr) != nil)
}

func newProgress(w io.Writer, terminal bool, what string, total int64) *Progress {
	return (&Progress{what: what, total: total}).start(w, terminal)
}

func (p *Progress) start(w io.Writer, terminal bool) *Progress {
	if terminal {
		p.bar = progressbar.NewOptions64(p.total, progressbar.OptionSetWriter(w), progressbar.OptionSetDescription(p.what),
			progressbar.OptionShowBytes(!p.rows), progressbar.OptionUseIECUnits(true), progressbar.OptionThrottle(100*time.Millisecond),
			progressbar.OptionSetWidth(30), progressbar.OptionSetSpinnerChangeInterval(0)) // redraw only on progress
		p.End = func() { _ = p.bar.Clear() }
		return p
	}
	stop := make(chan struct{})
	p.finish.Go(func() { p.lines(w, stop) })
	p.End = sync.OnceFunc(func() { close(stop); p.finish.Wait() })
	return p
}

// Write implements io.Writer.
func (p *Progress) Write(b []byte) (int, error) {
	p.Add(len(b))
	return len(b), nil
}

// Add counts bytes or rows as done. It is safe for concurrent use.
func (p *Progress) Add(n int) {
	p.done.Add(int64(n))
	if p.bar != nil {
		_ = p.bar.Add(n) // a failed redraw or an exceeded total must not fail the transfer
	}
}

func (p *Progress) lines(w io.Writer, stop <-chan struct{}) {
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
			fmt.Fprintln(w, p.line())
		}
	}
}

func (p *Progress) line() string {
	switch done := p.done.Load(); {
	case p.rows:
		return fmt.Sprintf("%s: %d of %d rows", p.what, done, p.total)
	case p.total <= 0:
		return fmt.Sprintf("%s: %s so far", p.what, FormatSize(done))
	case done >= p.total:
		return fmt.Sprintf("%s: %s transferred, waiting for the response", p.what, FormatSize(done))
	default:
		return fmt.Sprintf("%s: %s of %s (%d %%)", p.what, FormatSize(done), FormatSize(p.total), done*100/p.total)
	}
}

// FormatSize formats a number of bytes in binary units.
func FormatSize(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	f, units := float64(n), "KMGTPE"
	unit := -1
	for f >= 1023.95 { // larger values would print as 1024.0
		f /= 1024
		unit++
	}
	return fmt.Sprintf("%.1f %ciB", f, units[unit])
}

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
