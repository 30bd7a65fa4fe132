// Package logging provides the agent's logger. It writes text, JSON or journald lines, redacts tokens in URLs, feeds
// `muster monitor`, a file and syslog, and keeps a blocked reader from stalling the agent.
package logging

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
type Logger struct {
	*slog.Logger
	level slog.LevelVar

	mu          sync.Mutex
	subscribers map[*subscriber]struct{}
}

// Options configures a Logger.
type Options struct {
	Level   slog.Level
	JSON    bool    // JSON lines instead of text
	Colour  bool    // coloured text, for a terminal
	Journal bool    // prefix each line with its priority, for journald; overrides Colour
	Copies  *Copies // further outputs; may be nil
}

// New returns a Logger that writes to w.
func New(w io.Writer, opts Options) *Logger {
	l := &Logger{subscribers: map[*subscriber]struct{}{}}
	l.level.Set(opts.Level)
	out := lineHandler(w, &l.level, opts.JSON, opts.Colour)
	if opts.Journal {
		out = newJournalHandler(w, &l.level, opts.JSON)
	}
	if more := opts.Copies.handlers(&l.level); len(more) > 0 {
		out = slog.NewMultiHandler(append(more, out)...)
	}
	l.Logger = slog.New(&fanout{logger: l, out: out})
	return l
}

// SetLevel changes the level of the main output.
func (l *Logger) SetLevel(level slog.Level) { l.level.Set(level) }

func lineHandler(w io.Writer, level slog.Leveler, json, colour bool) slog.Handler {
	if json {
		return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level})
	}
	return tint.NewTextHandler(w, &tint.Options{Level: level, TimeFormat: time.RFC3339, NoColor: !colour})
}

// subscriber gets a copy of every line at or above its level.
type subscriber struct {
	lines chan []byte
	out   slog.Handler
}

// Write queues one line. It never blocks: a slow subscriber loses lines.
func (l *subscriber) Write(line []byte) (int, error) {
	select {
	case l.lines <- bytes.Clone(line):
	default:
	}
	return len(line), nil
}

// subscriberBacklog is how many lines a subscriber may fall behind.
const subscriberBacklog = 512

// Subscribe returns future log lines at or above level. The channel is closed when ctx ends.
func (l *Logger) Subscribe(ctx context.Context, level slog.Level, json bool) <-chan []byte {
	sub := &subscriber{lines: make(chan []byte, subscriberBacklog)}
	if sub.out = newConsulHandler(sub, level); json {
		sub.out = lineHandler(sub, level, json, false)
	}
	l.mu.Lock()
	l.subscribers[sub] = struct{}{}
	l.mu.Unlock()
	context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.subscribers, sub)
		close(sub.lines)
	})
	return sub.lines
}

// fanout passes each record to the main output and to every subscriber.
type fanout struct {
	logger *Logger
	out    slog.Handler
	with   []func(slog.Handler) slog.Handler // attributes and groups, replayed for each subscriber
}

// Enabled implements slog.Handler.
func (f *fanout) Enabled(ctx context.Context, level slog.Level) bool {
	if f.out.Enabled(ctx, level) {
		return true
	}
	f.logger.mu.Lock()
	defer f.logger.mu.Unlock()
	for sub := range f.logger.subscribers {
		if sub.out.Enabled(ctx, level) {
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
	f.logger.mu.Lock()
	defer f.logger.mu.Unlock()
	for sub := range f.logger.subscribers {
		if !sub.out.Enabled(ctx, r.Level) {
			continue
		}
		h := sub.out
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
	return &fanout{logger: f.logger, out: with(f.out), with: all}
}
