package top

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/contrib/testkit/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeTerminal records its output. It is safe for concurrent use.
type fakeTerminal struct {
	mu sync.Mutex
	bytes.Buffer
}

func (w *fakeTerminal) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.Buffer.Write(p)
}

func (w *fakeTerminal) has(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Contains(w.Buffer.String(), text)
}

// Run draws, handles keys, and leaks no goroutine, whether the user quits or the context ends.
func TestRun(t *testing.T) {
	for name, end := range map[string]func(keys io.Writer, cancel context.CancelFunc){
		"q":      func(keys io.Writer, _ context.CancelFunc) { _, _ = io.WriteString(keys, "q") },
		"ctrl-c": func(keys io.Writer, _ context.CancelFunc) { _, _ = io.WriteString(keys, "\x03") },
		"ended":  func(_ io.Writer, cancel context.CancelFunc) { cancel() },
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			a := &fakeAgent{nodes: []api.NodeInfo{{Node: "n1", Services: []*api.NodeService{{ID: "a", Service: "shopping-cart"}}}}}
			a.stream = func(ctx context.Context, _ int, take func(client.Change) error) error {
				if err := take(client.Change{Event: "begin", At: position(1)}); err != nil {
					return err
				}
				<-ctx.Done()
				return ctx.Err()
			}
			input, keys := io.Pipe()
			defer keys.Close()
			out := &fakeTerminal{}
			done := make(chan error, 1)
			go func() {
				done <- Run(ctx, Config{Agent: a, Interval: 50 * time.Millisecond, Input: input, Output: out})
			}()
			testwait.Until(t, "the first frame", func() bool { return len(done) > 0 || out.has("shopping-cart") })
			if len(done) > 0 {
				t.Fatalf("ended early: %v", <-done)
			}
			end(keys, cancel)
			if err := testwait.Receive(t, "Run to return", done); err != nil {
				t.Error(err)
			}
		})
	}
}
