package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/cmd/muster/console/consoletest"
)

// watch runs the handler for each change on a real agent, until it is interrupted.
func TestWatchProcess(t *testing.T) {
	p := startProcess(t, "-dev", "-node", "n1")
	env := map[string]string{"CONSUL_HTTP_ADDR": p.http}
	eventually(t, "writing", func() (bool, string) {
		_, stderr, code := consoletest.Run(t, program, "", env, "kv", "put", "a", "first")
		return code == 0, stderr
	})
	file := filepath.Join(t.TempDir(), "handled")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	go func() {
		args := []string{"muster", "watch", "-http-addr", p.http, "-type", "key", "-key", "a", "sed 's/.*\"Value\":\"\\([^\"]*\\).*/\\1/' >>" + file}
		ended <- program.Run(ctx, args, nil, &bytes.Buffer{}, os.Stderr, func(string) string { return "" })
	}()
	handled := func(want string) {
		eventually(t, "handler", func() (bool, string) {
			text, _ := os.ReadFile(file)
			return string(text) == want, string(text)
		})
	}
	handled("Zmlyc3Q=\n")
	if _, stderr, code := consoletest.Run(t, program, "", env, "kv", "put", "a", "second"); code != 0 {
		t.Fatal(stderr)
	}
	handled("Zmlyc3Q=\nc2Vjb25k\n")
	cancel()
	select {
	case code := <-ended:
		if code != 0 {
			t.Errorf("exit code %d", code)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("the watch did not end")
	}
}
