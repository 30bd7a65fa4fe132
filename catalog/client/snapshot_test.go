package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/archive"
	"muster/catalog/command"
	"muster/catalog/httpapi"
	"muster/catalog/state"
)

// snapshots restores into the state of an agent.
type snapshots struct {
	*state.State
	dir string
}

func (s snapshots) About() archive.About                             { return archive.About{Datacenter: "dc1", Node: "n1"} }
func (s snapshots) Spool() string                                    { return s.dir }
func (s snapshots) Restore(_ context.Context, state io.Reader) error { return s.State.Restore(state) }

// broken is a file that cannot be read.
type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, errors.New("connection reset") }

func TestSnapshots(t *testing.T) {
	s := snapshots{dir: t.TempDir()}
	a := newAgent(t, func(d *httpapi.Deps) { s.State = d.State.(*state.State); d.Snapshots = s })
	a.apply(&command.SetKey{Key: []byte("k"), Value: []byte("before")})
	c, ctx := a.client(), t.Context()
	body, err := c.SaveSnapshot(ctx, Query{Stale: true})
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(body)
	if err != nil {
		t.Fatal(err)
	}
	if err := body.Close(); err != nil {
		t.Error(err)
	}
	a.apply(&command.SetKey{Key: []byte("k"), Value: []byte("after")})
	if _, err := c.RestoreSnapshot(ctx, bytes.NewReader(data), int64(len(data)), ""); err != nil {
		t.Fatal(err)
	}
	if p, err := c.Key(ctx, "k", Query{}); err != nil || string(p.Value) != "before" {
		t.Errorf("restored to %+v, %v", p, err)
	}
	if _, err := c.RestoreSnapshot(ctx, strings.NewReader("hello"), 5, ""); err == nil || !strings.Contains(err.Error(), "400: snapshot refused") {
		t.Errorf("invalid snapshot: %v", err)
	}
	if _, err := c.RestoreSnapshot(ctx, bytes.NewReader(data), int64(len(data)), "dc2"); err == nil || !strings.Contains(err.Error(), "No path to datacenter") {
		t.Errorf("another datacenter: %v", err)
	}
	if _, err := c.RestoreSnapshot(ctx, broken{}, 100, ""); err == nil || !strings.Contains(err.Error(), "connection reset") {
		t.Errorf("a file that cannot be read: %v", err)
	}
	if _, err := c.SaveSnapshot(ctx, Query{Datacenter: "dc2"}); err == nil {
		t.Error("another datacenter was saved")
	}
}

// expectPartialSnapshot checks that a download delivers the given text and then fails for the given reason.
func expectPartialSnapshot(t *testing.T, c *Client, want, reason string) {
	t.Helper()
	body, err := c.SaveSnapshot(t.Context(), Query{})
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if text, err := io.ReadAll(body); err == nil || !strings.Contains(err.Error(), reason) || string(text) != want {
		t.Errorf("read %q, %v", text, err)
	}
}

func TestTruncatedSnapshotFails(t *testing.T) {
	c := clientTo(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "half of it")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}, nil)
	expectPartialSnapshot(t, c, "half of it", "unexpected EOF")
}

func TestStalledSnapshotFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clientOf(t, Config{Timeout: 300 * time.Millisecond})
		c.http.Transport = silentStream{}
		expectPartialSnapshot(t, c, ":\n\n", "no progress for 300ms")
	})
}
