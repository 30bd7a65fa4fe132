package agent

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
)

func TestJournalPriorities(t *testing.T) {
	for _, json := range []bool{false, true} {
		var out bytes.Buffer
		log := slog.New(newJournalLines(&out, slog.LevelDebug-4, json)).With("component", "dns")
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
