package config

import (
	"fmt"
	"log/slog"
	"strings"
)

// signals sets the defaults for signals: a client leaves the cluster, and a server stays a member because it will
// return.
func (b *builder) signals() {
	c := &b.cfg
	if !b.given("leave_on_terminate") {
		c.LeaveOnTerm = !c.Server
	}
	if !b.given("skip_leave_on_interrupt") {
		c.SkipLeaveOnInt = c.Server
	}
}

func readLevel(_ *builder, _ string, to any, text string) error {
	level, ok := parseLevel(text)
	if !ok {
		return fmt.Errorf("%q is not one of trace, debug, info, warn, error", text)
	}
	*to.(*slog.Level) = level
	return nil
}

// parseLevel parses a log level, ignoring case.
func parseLevel(name string) (slog.Level, bool) {
	switch strings.ToLower(name) {
	case "trace":
		return LevelTrace, true
	case "debug":
		return slog.LevelDebug, true
	case "info":
		return slog.LevelInfo, true
	case "warn", "warning":
		return slog.LevelWarn, true
	case "err", "error":
		return slog.LevelError, true
	}
	return 0, false
}
