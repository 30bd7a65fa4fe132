package agent

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// consulHandler writes lines in Consul's format, because clients of agent/monitor parse them: "TIME [INFO] agent.http:
// message: key=value".
type consulLines struct {
	log    hclog.Logger
	prefix string // key prefix from groups
}

func newConsulLines(w io.Writer, level slog.Level) slog.Handler {
	return &consulLines{log: hclog.New(&hclog.LoggerOptions{Name: "agent", Level: hclogLevel(level), Output: w})}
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
func (c *consulLines) Enabled(_ context.Context, level slog.Level) bool {
	return hclogLevel(level) >= c.log.GetLevel()
}

// Handle implements slog.Handler.
func (c *consulLines) Handle(_ context.Context, r slog.Record) error {
	var pairs []any
	r.Attrs(func(a slog.Attr) bool {
		pairs = append(pairs, c.prefix+a.Key, a.Value.Resolve().String())
		return true
	})
	c.log.Log(hclogLevel(r.Level), r.Message, pairs...)
	return nil
}

// WithAttrs implements slog.Handler. The "component" attribute becomes part of the logger's name.
func (c *consulLines) WithAttrs(attrs []slog.Attr) slog.Handler {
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
func (c *consulLines) WithGroup(name string) slog.Handler {
	next := *c
	next.prefix += name + "."
	return &next
}
