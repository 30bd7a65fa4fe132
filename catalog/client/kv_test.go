package client

import (
	"io"
	"net/http"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// A session locks keys, and deletes them when it ends.
func TestSession(t *testing.T) {
	a := newAgent(t, nil)
	a.apply(&command.Register{
		Node:   catalog.Node{Name: "n1", Address: "10.0.0.1"},
		Checks: []*catalog.Check{{ID: "serfHealth", Status: catalog.Passing}},
	})
	c, ctx := a.client(), t.Context()
	id, err := c.CreateSession(ctx, Session{Name: "mine", TTL: 15 * time.Second, Delete: true})
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := c.AcquireKey(ctx, "a", []byte("1"), 7, id); err != nil || !ok {
		t.Error("acquire:", ok, err)
	}
	if ok, err := c.ReleaseKey(ctx, "a", []byte("2"), 7, "another"); err == nil && ok {
		t.Error("another session released it")
	}
	if p, err := c.Key(ctx, "a", Query{}); err != nil || p.Session != id || p.Flags != 7 {
		t.Error(p, err)
	}
	if ok, err := c.ReleaseKey(ctx, "a", []byte("2"), 7, id); err != nil || !ok {
		t.Error("release:", ok, err)
	}
	if ok, err := c.AcquireKey(ctx, "a", nil, 7, id); err != nil || !ok {
		t.Error("acquire again:", ok, err)
	}
	if err := c.DestroySession(ctx, id); err != nil {
		t.Error(err)
	}
	if _, err := c.Key(ctx, "a", Query{}); !IsNotFound(err) {
		t.Errorf("the key outlived its session: %v", err)
	}
}

func TestLockDelayOfConsulIsNoError(t *testing.T) {
	c := clientTo(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, `{"Errors": [{"OpIndex": 1, "What": "failed to lock key \"a\" due to lock delay"}]}`)
	}, nil)

	if acquired, err := c.AcquireKeyAt(t.Context(), "a", 0, 0, "mine"); acquired || err != nil {
		t.Errorf("got %t and %v, want false without an error", acquired, err)
	}
}
