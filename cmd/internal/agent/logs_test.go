package agent

import (
	"bytes"
	"io"
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

func TestLogsHideTokensInURLs(t *testing.T) {
	const address = "http://127.0.0.1/hook?token=s3cret"
	for _, json := range []bool{false, true} {
		var out bytes.Buffer
		l := newLogs(&out, slog.LevelInfo, json, false)
		monitor := l.Subscribe(t.Context(), slog.LevelInfo, json)
		l.With("watch", address).Warn("failed: "+address, "output", address, "error", &url.Error{Op: "Post", URL: address, Err: io.EOF})
		for _, line := range []string{out.String(), string(<-monitor)} {
			if strings.Contains(line, "s3cret") || strings.Count(line, "hook?token=") != 4 {
				t.Errorf("logged %s", line)
			}
		}
	}
}
