package raftnet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestOutages(t *testing.T) {
	log := &bytes.Buffer{}
	o := newOutageLog(jsonLogger(log))
	dead := errors.New("connection refused")
	for i, tc := range []struct {
		id   string
		err  error
		want string
	}{
		{"a", nil, ""},
		{"a", dead, `{"level":"WARN","msg":"server does not answer","id":"a","address":"at-a","error":"connection refused"}`},
		{"a", dead, ""},
		{"b", fmt.Errorf("dial: %w", net.ErrClosed), ""},
		{"b", ErrDisconnected, ""},
		{"b", dead, `{"level":"WARN","msg":"server does not answer","id":"b","address":"at-b","error":"connection refused"}`},
		{"a", nil, `{"level":"INFO","msg":"server answers again","id":"a","address":"at-a"}`},
		{"a", nil, ""},
		{"a", dead, `{"level":"WARN","msg":"server does not answer","id":"a","address":"at-a","error":"connection refused"}`},
	} {
		before := len(log.String())
		o.record(raft.ServerID(tc.id), raft.ServerAddress("at-"+tc.id), tc.err)
		if got := strings.TrimSpace(log.String()[before:]); got != tc.want {
			t.Errorf("%d: %s", i, got)
		}
	}
}

// jsonLogger logs every level to w, without timestamps.
func jsonLogger(w io.Writer) *slog.Logger {
	return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug - 4, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
}
