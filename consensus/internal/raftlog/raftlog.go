// Package raftlog routes the logs of hashicorp/raft and its stores to slog. It lowers routine messages to debug level
// and throttles repeated warnings and errors.
package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"muster/catalog/pkg/throttle"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// logger is an hclog.Logger that writes to a slog.Logger. The slog.Logger decides the level, so SetLevel does nothing.
type logger struct {
	to       *slog.Logger
	throttle *throttle.Log // shared with derived loggers
	name     string
	implied  []any
}

// New returns an hclog.Logger that writes to the given logger.
func New(to *slog.Logger) hclog.Logger {
	return &logger{to: to, throttle: &throttle.Log{Interval: 10 * time.Second, MaxInterval: 10 * time.Minute}}
}

// routinePrefixes start the warnings and errors that raft logs in every election, and whenever a peer lags or is down.
// Package raftnet logs an unreachable peer once. If raft rewords a message, it is merely logged at its own level.
var routinePrefixes = []string{
	"heartbeat timeout reached", "rejecting vote request", "rejecting pre-vote request", "duplicate requestVote",
	"new leader elected, stepping down", "peer has newer term",
	"failed to get previous log", "previous log term mis-match", "appendEntries rejected", "clearing log suffix",
	"failed to make requestVote RPC", "failed to heartbeat to", "failed to appendEntries to",
	"failed to start pipeline replication to", "failed to pipeline appendEntries", "failed to send snapshot to",
	"failed to commit logs", "failed to append to logs", "failed to clear log suffix", // the replica logs these itself
}

// isRoutine reports whether a warning or error needs no action from an operator.
func isRoutine(msg string, args []any) bool {
	switch msg {
	case "failed to contact": // one peer; losing the quorum has a longer message
		return true
	case "failed to get log": // compacted; raft sends a snapshot instead
		err, _ := valueAt(args, "error").(error)
		return errors.Is(err, raft.ErrLogNotFound)
	case "failed to decode incoming command", "failed to flush response":
		var cut *net.OpError // a closed connection is routine, a malformed message is not
		err, _ := valueAt(args, "error").(error)
		return errors.As(err, &cut) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrUnexpectedEOF)
	}
	return slices.ContainsFunc(routinePrefixes, func(begin string) bool { return strings.HasPrefix(msg, begin) })
}

// valueAt returns the value of key in a list of log arguments, or nil.
func valueAt(args []any, key string) any {
	for i := 0; i+1 < len(args); i += 2 {
		if args[i] == key {
			return args[i+1]
		}
	}
	return nil
}

// levelOf maps raft'l levels to ours. Raft'l Info describes its internals, so it becomes Debug.
func levelOf(level hclog.Level, msg string, args []any) slog.Level {
	switch {
	case level >= hclog.Warn && isRoutine(msg, args):
		return slog.LevelDebug
	case level >= hclog.Error:
		return slog.LevelError
	case level == hclog.Warn:
		return slog.LevelWarn
	case level >= hclog.Info:
		return slog.LevelDebug
	default:
		return slog.LevelDebug - 4
	}
}

// Log implements hclog.Logger.
func (l *logger) Log(level hclog.Level, msg string, args ...any) {
	at := levelOf(level, msg, args)
	if level == hclog.Off || !l.to.Enabled(context.Background(), at) {
		return
	}
	attrs := make([]any, 0, len(args)+4)
	if at >= slog.LevelWarn {
		suppressed, ok := l.throttle.AllowKey(throttleKey(l.name, msg, args))
		if !ok {
			return
		}
		if suppressed > 0 {
			attrs = append(attrs, "held_back", suppressed)
		}
	}
	if l.name != "" {
		attrs = append(attrs, "part", l.name)
	}
	for i, a := range args {
		if i%2 == 1 {
			a = valueOf(a)
		}
		attrs = append(attrs, a)
	}
	l.to.Log(context.Background(), at, msg, attrs...)
}

// throttleKey identifies a repeated message by logger name, text and peer.
func throttleKey(name, msg string, args []any) string {
	key := name + "\x00" + msg
	for i := 0; i+1 < len(args); i += 2 {
		switch args[i] {
		case "peer", "server-id", "target", "from", "id":
			key += fmt.Sprintf("\x00%v", args[i+1])
		}
	}
	return key
}

// valueOf makes a log argument safe for any slog handler. Some arguments are lazy formats, and some are raft'l live
// objects, which a JSON handler would read without a lock.
func valueOf(arg any) any {
	switch a := arg.(type) {
	case time.Duration, time.Time:
		return a
	case hclog.Format:
		if format, ok := a[0].(string); ok {
			return fmt.Sprintf(format, a[1:]...)
		}
		return fmt.Sprint(a...)
	case error:
		return a.Error()
	case fmt.Stringer:
		return a.String()
	}
	return arg
}

func (l *logger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l *logger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *logger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *logger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *logger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *logger) enabled(level hclog.Level) bool {
	return l.to.Enabled(context.Background(), levelOf(level, "", nil))
}

func (l *logger) IsTrace() bool { return l.enabled(hclog.Trace) }
func (l *logger) IsDebug() bool { return l.enabled(hclog.Debug) }
func (l *logger) IsInfo() bool  { return l.enabled(hclog.Info) }
func (l *logger) IsWarn() bool  { return l.enabled(hclog.Warn) }
func (l *logger) IsError() bool { return l.enabled(hclog.Error) }

// GetLevel implements hclog.Logger.
func (l *logger) GetLevel() hclog.Level {
	for _, level := range []hclog.Level{hclog.Trace, hclog.Info, hclog.Warn} {
		if l.enabled(level) {
			return level
		}
	}
	return hclog.Error
}

// SetLevel implements hclog.Logger.
func (l *logger) SetLevel(hclog.Level) {}

// Name implements hclog.Logger.
func (l *logger) Name() string { return l.name }

// ImpliedArgs implements hclog.Logger.
func (l *logger) ImpliedArgs() []any { return l.implied }

// With implements hclog.Logger.
func (l *logger) With(args ...any) hclog.Logger {
	attrs := make([]any, len(args))
	for i, a := range args {
		if attrs[i] = a; i%2 == 1 {
			attrs[i] = valueOf(a)
		}
	}
	return &logger{to: l.to.With(attrs...), throttle: l.throttle, name: l.name, implied: append(l.implied[:len(l.implied):len(l.implied)], attrs...)}
}

// Named implements hclog.Logger.
func (l *logger) Named(name string) hclog.Logger {
	if l.name != "" {
		name = l.name + "." + name
	}
	return l.ResetNamed(name)
}

// ResetNamed implements hclog.Logger.
func (l *logger) ResetNamed(name string) hclog.Logger {
	return &logger{to: l.to, throttle: l.throttle, name: name, implied: l.implied}
}

// StandardWriter implements hclog.Logger.
func (l *logger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return lineWriter{l} }

// StandardLogger implements hclog.Logger.
func (l *logger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return log.New(lineWriter{l}, "", 0)
}

// lineWriter logs each write as one line.
type lineWriter struct{ to *logger }

// Write implements io.Writer.
func (w lineWriter) Write(p []byte) (int, error) {
	w.to.Info(strings.TrimRight(string(p), "\n"))
	return len(p), nil
}
