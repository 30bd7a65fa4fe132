package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

// A mode says how the backend answers.
type mode string

const (
	modeOK   mode = "ok"
	modeFail mode = "fail"
	modeHang mode = "hang"
)

var effects = map[mode]string{
	modeOK:   "requests now get 200",
	modeFail: "requests now get 503",
	modeHang: "requests now hang",
}

type backend struct {
	address string

	mu      sync.Mutex
	mode    mode
	changed chan struct{} // closes when the mode is set
}

func newBackend(address string) *backend {
	return &backend{address: address, mode: modeOK, changed: make(chan struct{})}
}

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/mode" {
		b.serveMode(w, r)
		return
	}

	now, changed := b.currentMode()
	for now == modeHang {
		select {
		case <-changed:
			now, changed = b.currentMode()
		case <-r.Context().Done():
			return
		}
	}

	if now == modeFail {
		http.Error(w, "told to fail", http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintf(w, "hello from %s\n", b.address)
}

// serveMode sets the mode that the request's body names.
func (b *backend) serveMode(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 64))
	wanted := mode(strings.TrimSpace(string(body)))
	effect, known := effects[wanted]
	if err != nil || !known {
		http.Error(w, "send fail, hang or ok as the body, as with: curl -d fail", http.StatusBadRequest)
		return
	}

	b.setMode(wanted)
	fmt.Fprintln(w, effect)
}

func (b *backend) currentMode() (mode, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.mode, b.changed
}

func (b *backend) setMode(to mode) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.mode = to
	close(b.changed)
	b.changed = make(chan struct{})
}
