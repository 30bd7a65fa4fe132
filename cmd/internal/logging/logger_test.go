package logging

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

func TestLogsFanOut(t *testing.T) {
	var out bytes.Buffer
	l := New(&out, Options{})
	log := l.With("component", "dns").WithGroup("q")
	ctx, cancel := context.WithCancel(t.Context())
	debug := l.Subscribe(ctx, slog.LevelDebug, true)
	warn := l.Subscribe(ctx, slog.LevelWarn, false)
	log.Debug("asked", "name", "a")
	log.Warn("odd", "name", "b")
	if got := out.String(); strings.Contains(got, "asked") || !strings.Contains(got, "component=dns q.name=b") {
		t.Errorf("agent's own log: %q", got)
	}
	if line := string(<-debug); !strings.Contains(line, `"msg":"asked","component":"dns","q":{"name":"a"}`) {
		t.Errorf("debug listener got %q", line)
	}
	if line := string(<-warn); !strings.Contains(line, "odd") {
		t.Errorf("warn listener got %q", line)
	}
	cancel()
	for range debug { // ends when the channel is closed
	}
	for range warn {
	}
	l.SetLevel(slog.LevelDebug)
	log.Debug("now seen")
	if !strings.Contains(out.String(), "now seen") {
		t.Error("the level cannot be changed while running")
	}
}

func TestSlowSubscriberLosesLines(t *testing.T) {
	l := New(&bytes.Buffer{}, Options{})
	lines := l.Subscribe(t.Context(), slog.LevelInfo, false)
	for range subscriberBacklog + 50 {
		l.Info("line") // must not block
	}
	if len(lines) != subscriberBacklog {
		t.Errorf("%d lines wait, want %d", len(lines), subscriberBacklog)
	}
}

func TestLogsHideTokensInURLs(t *testing.T) {
	const address = "http://127.0.0.1/hook?token=s3cret"
	for _, json := range []bool{false, true} {
		var out bytes.Buffer
		l := New(&out, Options{JSON: json})
		monitor := l.Subscribe(t.Context(), slog.LevelInfo, json)
		l.With("watch", address).Warn("failed: "+address, "output", address, "error", &url.Error{Op: "Post", URL: address, Err: io.EOF})
		for _, line := range []string{out.String(), string(<-monitor)} {
			if strings.Contains(line, "s3cret") || strings.Count(line, "hook?token=") != 4 {
				t.Errorf("logged %s", line)
			}
		}
	}
}

func TestJournalPriorities(t *testing.T) {
	for _, json := range []bool{false, true} {
		var out bytes.Buffer
		log := slog.New(newJournalHandler(&out, slog.LevelDebug-4, json)).With("component", "dns")
		for _, level := range []slog.Level{slog.LevelError, slog.LevelWarn, slog.LevelInfo, slog.LevelDebug, slog.LevelDebug - 4} {
			log.Log(context.Background(), level, "said")
		}
		var got []string
		for line := range strings.Lines(out.String()) {
			if !strings.Contains(line, "said") || !strings.Contains(line, "dns") {
				t.Errorf("line %q", line)
			}
			got = append(got, line[:3])
		}
		if want := "<3> <4> <6> <7> <7>"; strings.Join(got, " ") != want {
			t.Errorf("json %v: priorities %v, want %s", json, got, want)
		}
	}
}
