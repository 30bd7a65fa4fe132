package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// net/http writes to the standard log when a server sends more than its response.
func TestLinesOfLibrariesAreInTheAgentsLog(t *testing.T) {
	t.Parallel()

	chatty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()

		fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\nand more")
	}))
	defer chatty.Close()

	watch := fmt.Sprintf(`{"watches": [{"type": "nodes", "handler_type": "http", "http_handler_config": {"path": %q}}]}`, chatty.URL)
	p := startProcess(t, "-dev", "-node", "n1", "-hcl", watch)

	var found string
	eventually(t, "the line of net/http", func() (bool, string) {
		p.mu.Lock()
		defer p.mu.Unlock()

		for line := range strings.Lines(p.log.String()) {
			if strings.Contains(line, "Unsolicited response") {
				found = line
			}
		}
		return found != "", "it is not in the log"
	})

	var line struct{ Level, Component string }
	if err := json.Unmarshal([]byte(found), &line); err != nil || line.Level != "INFO" || line.Component != "library" {
		t.Errorf("the line is not one of the agent's log: %s", found)
	}
}
