package compat

import (
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

// TestLoneServerRestarts checks that a lock held through a client agent survives a kill and restart of the only server.
// Watches and new requests wait for the server.
func TestLoneServerRestarts(t *testing.T) {
	w := testEnv
	server := w.agent("lone", 30, "-server", "-bootstrap")
	guest := w.agent("guest", 31, "-retry-join", server.IP)
	guest.more = `{"performance": {"rpc_hold_timeout": "60s"}}` // allows for a busy machine
	for _, a := range []*agent{server, guest} {
		if err := a.start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { a.kill() })
	}
	for _, a := range []*agent{server, guest} {
		if err := a.await(2); err != nil {
			t.Fatal(err)
		}
	}
	f := newFlow(t, guest)
	lock, err := f.LockOpts(&api.LockOptions{Key: f.key("l"), SessionTTL: "120s"})
	f.ok(err)
	lost, err := lock.Lock(nil)
	f.ok(err)
	server.kill()
	read := make(chan error, 1)
	go func() {
		pair, _, err := f.KV().Get(f.key("l"), &api.QueryOptions{RequireConsistent: true})
		if err == nil && (pair == nil || pair.Session == "") {
			t.Errorf("the lock after the restart: %+v", pair)
		}
		read <- err
	}()
	<-time.After(500 * time.Millisecond) // longer than an immediate failure would take
	if err := server.start(); err != nil {
		t.Fatal(err)
	}
	f.ok(soon(f, "a read while the server was away", read))
	_, err = f.KV().Put(&api.KVPair{Key: f.key("after"), Value: []byte("v")}, nil)
	f.ok(err)
	select {
	case <-lost:
		t.Error("the lock was lost")
	default:
	}
	f.ok(lock.Unlock())
}
