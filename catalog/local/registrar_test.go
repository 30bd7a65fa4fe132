package local

import (
	"testing"
	"time"

	"muster/catalog/state"
)

// A client knows no leader while the server of its feed is cut off, although its writes succeed.
func TestCallWithoutAKnownLeaderWaitsWhileWritesSucceed(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		noLeader := &host{replica: b.replica}
		r := &Registrar{node: "n1", store: b.store, syncer: b.syncer, agent: noLeader, overlay: state.NewOverlay(b.state)}

		must(t, b.store.Register(svc("a"), false))
		r.awaitService("a")
		if !b.state.Snapshot().HasService("web") {
			t.Error("the call has returned before the catalog has the service")
		}

		b.stop()
		b.syncer.gotThrough.Store(false)
		must(t, b.store.Register(svc("b"), false))
		began := time.Now()
		r.awaitService("b")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the call has waited %v in an outage", waited)
		}
	})
}
