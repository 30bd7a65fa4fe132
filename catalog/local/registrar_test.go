package local

import (
	"context"
	"slices"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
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

// outage is a catalog that can lose its quorum. It then holds each command for seven seconds, and fails it.
type outage struct {
	*replica
	began chan struct{}
}

func (o outage) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	select {
	case <-o.began:
	default:
		return o.replica.Apply(ctx, c)
	}

	select {
	case <-time.After(7 * time.Second):
	case <-ctx.Done():
	}
	return command.Result{}, catalog.Errorf(catalog.Unavailable, "no leader")
}

func TestOnlyTheFirstCallOfAnOutageWaits(t *testing.T) {
	began := make(chan struct{})
	withOutage := func(_ *Config, sc *SyncConfig, b *fixture) { sc.Applier = outage{b.replica, began} }

	inBubble(t, withOutage, func(b *fixture) {
		noLeader := &host{replica: b.replica}
		r := &Registrar{node: "n1", store: b.store, syncer: b.syncer, agent: noLeader, overlay: state.NewOverlay(b.state)}
		pause(soon)
		close(began)

		var waits []time.Duration
		for _, id := range []string{"a", "b", "c", "d"} {
			must(t, b.store.Register(svc(id), false))
			called := time.Now()
			r.awaitService(id)
			waits = append(waits, time.Since(called))
			pause(2 * time.Second)
		}

		if want := []time.Duration{ownWriteTimeout, 0, 0, 0}; !slices.Equal(waits, want) {
			t.Errorf("the calls have waited %v, want %v", waits, want)
		}
	})
}
