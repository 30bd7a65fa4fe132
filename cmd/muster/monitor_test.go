package main

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

// interrupter cancels a command's context on its first output, as Ctrl-C would.
type interrupter struct {
	bytes.Buffer
	interrupt context.CancelFunc
}

func (i *interrupter) Write(p []byte) (int, error) {
	i.interrupt()
	return i.Buffer.Write(p)
}

func TestMonitorStreamsUntilInterrupted(t *testing.T) {
	asked := make(chan string, 1)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.URL.RequestURI()
		_, _ = io.WriteString(w, "one line\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	defer srv.Close()
	ctx, cancel := context.WithCancel(t.Context())
	out := &interrupter{interrupt: cancel}
	var stderr bytes.Buffer
	code := program.Run(ctx, consoletest.SplitArgs("muster monitor -log-level=DEBUG -log-json -http-addr "+srv.URL), nil, out, &stderr, func(string) string { return "" })
	if code != 0 || out.String() != "one line\n" || stderr.Len() > 0 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, out, &stderr)
	}
	if got := <-asked; got != "/v1/agent/monitor?logjson=true&loglevel=debug" {
		t.Errorf("asked %s", got)
	}
}

func TestMonitorReportsEndOfLog(t *testing.T) {
	agent := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/monitor?loglevel=info": "200 last words\n"})
	stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.Addr}, "monitor")
	if code != 1 || stdout != "last words\n" || !strings.Contains(stderr, "ended the log") {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}
