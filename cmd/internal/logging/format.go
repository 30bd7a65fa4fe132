package logging

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// journalHandler prefixes each line with its syslog priority, which journald reads from standard error. Without it all
// entries have priority 6, and `journalctl -p warning` shows none.
type journalHandler []slog.Handler // one per entry of journalPriorities

// journalPriorities maps minimum levels to line prefixes, highest first.
var journalPriorities = []struct {
	from   slog.Level
	prefix string
}{{slog.LevelError, "<3>"}, {slog.LevelWarn, "<4>"}, {slog.LevelInfo, "<6>"}, {slog.LevelDebug - 4, "<7>"}}

func newJournalHandler(w io.Writer, level slog.Leveler, json bool) slog.Handler {
	var h journalHandler
	for _, p := range journalPriorities {
		h = append(h, lineHandler(prefixWriter{w, p.prefix}, level, json, false))
	}
	return h
}

// prefixWriter prefixes each write, which is one line.
type prefixWriter struct {
	w      io.Writer
	prefix string
}

// Write implements io.Writer.
func (p prefixWriter) Write(line []byte) (int, error) {
	n, err := p.w.Write(append([]byte(p.prefix), line...))
	return max(n-len(p.prefix), 0), err
}

func (h journalHandler) forLevel(level slog.Level) slog.Handler {
	for i, p := range journalPriorities {
		if level >= p.from {
			return h[i]
		}
	}
	return h[len(h)-1]
}

// Enabled implements slog.Handler.
func (h journalHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.forLevel(level).Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h journalHandler) Handle(ctx context.Context, r slog.Record) error {
	return h.forLevel(r.Level).Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h journalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.each(func(x slog.Handler) slog.Handler { return x.WithAttrs(attrs) })
}

// WithGroup implements slog.Handler.
func (h journalHandler) WithGroup(name string) slog.Handler {
	return h.each(func(x slog.Handler) slog.Handler { return x.WithGroup(name) })
}

func (h journalHandler) each(change func(slog.Handler) slog.Handler) slog.Handler {
	out := make(journalHandler, len(h))
	for i, x := range h {
		out[i] = change(x)
	}
	return out
}

// consulHandler writes lines in Consul's format, because clients of agent/monitor parse them: "TIME [INFO] agent.http:
// message: key=value".
type consulHandler struct {
	log    hclog.Logger
	prefix string // key prefix from groups
}

func newConsulHandler(w io.Writer, level slog.Level) slog.Handler {
	return &consulHandler{log: hclog.New(&hclog.LoggerOptions{Name: "agent", Level: hclogLevel(level), Output: w})}
}

func hclogLevel(level slog.Level) hclog.Level {
	switch {
	case level < slog.LevelDebug:
		return hclog.Trace
	case level < slog.LevelInfo:
		return hclog.Debug
	case level < slog.LevelWarn:
		return hclog.Info
	case level < slog.LevelError:
		return hclog.Warn
	}
	return hclog.Error
}

// Enabled implements slog.Handler.
func (c *consulHandler) Enabled(_ context.Context, level slog.Level) bool {
	return hclogLevel(level) >= c.log.GetLevel()
}

// Handle implements slog.Handler.
func (c *consulHandler) Handle(_ context.Context, r slog.Record) error {
	var pairs []any
	r.Attrs(func(a slog.Attr) bool {
		pairs = append(pairs, c.prefix+a.Key, a.Value.Resolve().String())
		return true
	})
	c.log.Log(hclogLevel(r.Level), r.Message, pairs...)
	return nil
}

// WithAttrs implements slog.Handler. The "component" attribute becomes part of the logger's name.
func (c *consulHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	next := *c
	for _, a := range attrs {
		if a.Key == "component" && c.prefix == "" {
			next.log = next.log.Named(a.Value.String())
		} else {
			next.log = next.log.With(c.prefix+a.Key, a.Value.Resolve().String())
		}
	}
	return &next
}

// WithGroup implements slog.Handler.
func (c *consulHandler) WithGroup(name string) slog.Handler {
	next := *c
	next.prefix += name + "."
	return &next
}
