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
	throttle *throttle
	name     string
	implied  []any
}

// New returns an hclog.Logger that writes to the given logger.
func New(to *slog.Logger) hclog.Logger { return &logger{to: to, throttle: newThrottle()} }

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

// levelOf maps raft's levels to ours. Raft's Info describes its internals, so it becomes Debug.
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
func (s *logger) Log(level hclog.Level, msg string, args ...any) {
	at := levelOf(level, msg, args)
	if level == hclog.Off || !s.to.Enabled(context.Background(), at) {
		return
	}
	plain := make([]any, 0, len(args)+4)
	if at >= slog.LevelWarn {
		held, ok := s.throttle.pass(throttleKey(s.name, msg, args), time.Now())
		if !ok {
			return
		}
		if held > 0 {
			plain = append(plain, "held_back", held)
		}
	}
	if s.name != "" {
		plain = append(plain, "part", s.name)
	}
	for i, a := range args {
		if i%2 == 1 {
			a = valueOf(a)
		}
		plain = append(plain, a)
	}
	s.to.Log(context.Background(), at, msg, plain...)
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

// valueOf makes a log argument safe for any slog handler. Some arguments are lazy formats, and some are raft's live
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

func (s *logger) Trace(msg string, args ...any) { s.Log(hclog.Trace, msg, args...) }
func (s *logger) Debug(msg string, args ...any) { s.Log(hclog.Debug, msg, args...) }
func (s *logger) Info(msg string, args ...any)  { s.Log(hclog.Info, msg, args...) }
func (s *logger) Warn(msg string, args ...any)  { s.Log(hclog.Warn, msg, args...) }
func (s *logger) Error(msg string, args ...any) { s.Log(hclog.Error, msg, args...) }

func (s *logger) enabled(level hclog.Level) bool {
	return s.to.Enabled(context.Background(), levelOf(level, "", nil))
}

func (s *logger) IsTrace() bool { return s.enabled(hclog.Trace) }
func (s *logger) IsDebug() bool { return s.enabled(hclog.Debug) }
func (s *logger) IsInfo() bool  { return s.enabled(hclog.Info) }
func (s *logger) IsWarn() bool  { return s.enabled(hclog.Warn) }
func (s *logger) IsError() bool { return s.enabled(hclog.Error) }

// GetLevel implements hclog.Logger.
func (s *logger) GetLevel() hclog.Level {
	for _, level := range []hclog.Level{hclog.Trace, hclog.Info, hclog.Warn} {
		if s.enabled(level) {
			return level
		}
	}
	return hclog.Error
}

// SetLevel implements hclog.Logger.
func (s *logger) SetLevel(hclog.Level) {}

// Name implements hclog.Logger.
func (s *logger) Name() string { return s.name }

// ImpliedArgs implements hclog.Logger.
func (s *logger) ImpliedArgs() []any { return s.implied }

// With implements hclog.Logger.
func (s *logger) With(args ...any) hclog.Logger {
	plain := make([]any, len(args))
	for i, a := range args {
		if plain[i] = a; i%2 == 1 {
			plain[i] = valueOf(a)
		}
	}
	return &logger{to: s.to.With(plain...), throttle: s.throttle, name: s.name, implied: append(s.implied[:len(s.implied):len(s.implied)], plain...)}
}

// Named implements hclog.Logger.
func (s *logger) Named(name string) hclog.Logger {
	if s.name != "" {
		name = s.name + "." + name
	}
	return s.ResetNamed(name)
}

// ResetNamed implements hclog.Logger.
func (s *logger) ResetNamed(name string) hclog.Logger {
	return &logger{to: s.to, throttle: s.throttle, name: name, implied: s.implied}
}

// StandardWriter implements hclog.Logger.
func (s *logger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return lineWriter{s} }

// StandardLogger implements hclog.Logger.
func (s *logger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return log.New(lineWriter{s}, "", 0)
}

// lineWriter logs each write as one line.
type lineWriter struct{ to *logger }

// Write implements io.Writer.
func (w lineWriter) Write(p []byte) (int, error) {
	w.to.Info(strings.TrimRight(string(p), "\n"))
	return len(p), nil
}
