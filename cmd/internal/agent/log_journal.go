package agent

import (
	"context"
	"io"
	"log/slog"
)

// journalHandler prefixes each line with its syslog priority, which journald reads from standard error. Without it all
// entries have priority 6, and `journalctl -p warning` shows none.
type journalLines []slog.Handler // one per entry of journalPriorities

// journalPriorities maps minimum levels to line prefixes, highest first.
var journalPriorities = []struct {
	from   slog.Level
	prefix string
}{{slog.LevelError, "<3>"}, {slog.LevelWarn, "<4>"}, {slog.LevelInfo, "<6>"}, {slog.LevelDebug - 4, "<7>"}}

func newJournalLines(w io.Writer, level slog.Leveler, json bool) slog.Handler {
	var h journalLines
	for _, p := range journalPriorities {
		h = append(h, lineHandler(prefixed{w, p.prefix}, level, json, false))
	}
	return h
}

// prefixWriter prefixes each write, which is one line.
type prefixed struct {
	w      io.Writer
	prefix string
}

// Write implements io.Writer.
func (p prefixed) Write(line []byte) (int, error) {
	n, err := p.w.Write(append([]byte(p.prefix), line...))
	return max(n-len(p.prefix), 0), err
}

func (h journalLines) of(level slog.Level) slog.Handler {
	for i, p := range journalPriorities {
		if level >= p.from {
			return h[i]
		}
	}
	return h[len(h)-1]
}

// Enabled implements slog.Handler.
func (h journalLines) Enabled(ctx context.Context, level slog.Level) bool {
	return h.of(level).Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h journalLines) Handle(ctx context.Context, r slog.Record) error {
	return h.of(r.Level).Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h journalLines) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.each(func(x slog.Handler) slog.Handler { return x.WithAttrs(attrs) })
}

// WithGroup implements slog.Handler.
func (h journalLines) WithGroup(name string) slog.Handler {
	return h.each(func(x slog.Handler) slog.Handler { return x.WithGroup(name) })
}

func (h journalLines) each(change func(slog.Handler) slog.Handler) slog.Handler {
	out := make(journalLines, len(h))
	for i, x := range h {
		out[i] = change(x)
	}
	return out
}
