package autojoin

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestQueriesAreCached: seldom, and one that fails leaves what it said last.
func TestQueriesAreCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const query = "provider=aws tag_key=x"
		asked := 0
		answers := [][]string{nil, {"10.0.0.1", "10.0.0.2"}, nil, {"10.0.0.3"}}
		failures := []error{errors.New("no credentials"), nil, errors.New("throttled"), nil}
		d := Resolver{log: slog.New(slog.DiscardHandler), query: func(_ context.Context, q string) ([]string, error) {
			if q != query {
				t.Errorf("asked for %q", q)
			}
			asked++
			return answers[asked-1], failures[asked-1]
		}}
		for i, want := range []string{"first last", "first 10.0.0.1 10.0.0.2 last", "first 10.0.0.1 10.0.0.2 last", "first 10.0.0.3 last"} {
			for range 3 {
				if got := strings.Join(d.Addresses(t.Context(), []string{"first", query, "last"}), " "); got != want || asked != i+1 {
					t.Errorf("after %d questions: %s, want %s", asked, got, want)
				}
			}
			time.Sleep(cacheTime)
		}
	})
}

func TestRunHelper(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if _, err := runHelper(t.Context(), "provider=aws"); err == nil || !strings.Contains(err.Error(), "neither beside muster nor in PATH") {
		t.Errorf("without the program: %v", err)
	}
	script := "#!/bin/sh\nif [ \"$2\" = provider=bad ]; then echo one >&2; echo 'no region' >&2; exit 1; fi\necho \"10.0.0.1 $1 $2\"\n"
	if err := os.WriteFile(filepath.Join(dir, "muster-discover"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	if got, err := runHelper(t.Context(), "provider=aws a=b"); err != nil || !slices.Equal(got, []string{"10.0.0.1", "addrs", "provider=aws", "a=b"}) {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := runHelper(t.Context(), "provider=bad"); err == nil || err.Error() != "muster-discover: no region" {
		t.Errorf("a failure: %v", err)
	}
}

func TestOutputIsLimited(t *testing.T) {
	var out limitedBuffer
	if _, err := io.Copy(&out, io.LimitReader(rand.Reader, 2*maxOutput)); err != nil || out.buf.Len() != maxOutput {
		t.Errorf("kept %d bytes, error %v", out.buf.Len(), err)
	}
}
