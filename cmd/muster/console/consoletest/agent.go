package consoletest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Agent is a fake agent that answers from a table and records the requests.
type Agent struct {
	Addr     string
	Requests []string // "METHOD URI", with " <- BODY" if there was one

	mu sync.Mutex
}

// NewAgent starts an Agent that runs until the test ends. responses has the format of Example.Responses.
func NewAgent(t *testing.T, responses map[string]string) *Agent {
	a := &Agent{}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		line := r.Method + " " + r.URL.RequestURI()
		a.mu.Lock()
		defer a.mu.Unlock()
		status, text, known := strings.Cut(responses[line], " ")
		if len(body) > 0 {
			line += " <- " + string(body)
		}
		a.Requests = append(a.Requests, line)
		w.Header().Set("X-Consul-Index", "7")
		code, err := strconv.Atoi(status)
		if err != nil {
			code = http.StatusServiceUnavailable
		}
		if !known {
			code, text = http.StatusInternalServerError, "no answer for "+line
		}
		w.WriteHeader(code)
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(srv.Close)
	a.Addr = srv.URL
	return a
}
