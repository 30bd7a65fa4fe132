package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/lmittmann/tint"

	"muster/catalog"
)

// Logger is the agent's logger. Its level can change at run time. Each subscriber has a level of its own.
type logs struct {
	*slog.Logger
	level slog.LevelVar

	mu        sync.Mutex
	listeners map[*listener]struct{}
}

// newLogs writes to w: JSON lines, or coloured text when w is a terminal, or plain text.
func newLogs(w io.Writer, level slog.Level, json, colour bool) *logs {
	l := &logs{listeners: map[*listener]struct{}{}}
	l.level.Set(level)
	l.Logger = slog.New(&fanout{logs: l, out: lineHandler(w, &l.level, json, colour)})
	return l
}

// journal has the lines to the agent's own output begin with their priority. Call it before anything is logged.
func (l *logs) journal(w io.Writer, json bool) {
	l.Logger = slog.New(&fanout{logs: l, out: newJournalLines(w, &l.level, json)})
}

func lineHandler(w io.Writer, level slog.Leveler, json, colour bool) slog.Handler {
	if json {
		return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level})
	}
	return tint.NewTextHandler(w, &tint.Options{Level: level, TimeFormat: time.RFC3339, NoColor: !colour})
}

// subscriber gets a copy of every line at or above its level.
type listener struct {
	lines chan []byte
	out   slog.Handler
}

// Write queues one line. It never blocks: a slow subscriber loses lines.
func (l *listener) Write(line []byte) (int, error) {
	select {
	case l.lines <- bytes.Clone(line):
	default:
	}
	return len(line), nil
}

// subscriberBacklog is how many lines a subscriber may fall behind.
const listenerBacklog = 512

// Subscribe returns future log lines at or above level. The channel is closed when ctx ends.
func (l *logs) Subscribe(ctx context.Context, level slog.Level, json bool) <-chan []byte {
	li := &listener{lines: make(chan []byte, listenerBacklog)}
	if li.out = newConsulLines(li, level); json {
		li.out = lineHandler(li, level, json, false)
	}
	l.mu.Lock()
	l.listeners[li] = struct{}{}
	l.mu.Unlock()
	context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.listeners, li)
		close(li.lines)
	})
	return li.lines
}

// fanout passes each record to the main output and to every subscriber.
type fanout struct {
	logs *logs
	out  slog.Handler
	with []func(slog.Handler) slog.Handler // attributes and groups, replayed for each subscriber
}

// Enabled implements slog.Handler.
func (f *fanout) Enabled(ctx context.Context, level slog.Level) bool {
	if f.out.Enabled(ctx, level) {
		return true
	}
	f.logs.mu.Lock()
	defer f.logs.mu.Unlock()
	for li := range f.logs.listeners {
		if li.out.Enabled(ctx, level) {
			return true
		}
	}
	return false
}

// Handle implements slog.Handler.
func (f *fanout) Handle(ctx context.Context, r slog.Record) error {
	r = withoutTokens(r)
	var err error
	if f.out.Enabled(ctx, r.Level) {
		err = f.out.Handle(ctx, r)
	}
	f.logs.mu.Lock()
	defer f.logs.mu.Unlock()
	for li := range f.logs.listeners {
		if !li.out.Enabled(ctx, r.Level) {
			continue
		}
		h := li.out
		for _, with := range f.with {
			h = with(h)
		}
		_ = h.Handle(ctx, r) // a subscriber's Write cannot fail
	}
	return err
}

// withoutTokens redacts tokens in URLs. Errors of net/http quote the whole URL, so any line may contain one.
func withoutTokens(r slog.Record) slog.Record {
	clean := slog.NewRecord(r.Time, r.Level, catalog.HideURLTokens(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		clean.AddAttrs(withoutToken(a))
		return true
	})
	return clean
}

func withoutToken(a slog.Attr) slog.Attr {
	var text string
	switch v := a.Value.Any().(type) {
	case string:
		text = v
	case error, fmt.Stringer:
		text = fmt.Sprint(v)
	}
	if hidden := catalog.HideURLTokens(text); hidden != text {
		return slog.String(a.Key, hidden)
	}
	return a
}

// WithAttrs implements slog.Handler.
func (f *fanout) WithAttrs(attrs []slog.Attr) slog.Handler {
	for i := range attrs { // the handler owns the slice
		attrs[i] = withoutToken(attrs[i])
	}
	return f.extend(func(h slog.Handler) slog.Handler { return h.WithAttrs(attrs) })
}

// WithGroup implements slog.Handler.
func (f *fanout) WithGroup(name string) slog.Handler {
	return f.extend(func(h slog.Handler) slog.Handler { return h.WithGroup(name) })
}

func (f *fanout) extend(with func(slog.Handler) slog.Handler) slog.Handler {
	all := append(append([]func(slog.Handler) slog.Handler(nil), f.with...), with)
	return &fanout{logs: f.logs, out: with(f.out), with: all}
}
