package local

import (
	"testing"
	"time"

	"muster/catalog/state"
)

func TestCallWaitsForItsOutdatedExclusion(t *testing.T) {
	withACLs(t, func(b *fixture, _ func(secret, rules string)) {
		r := &Registrar{node: "n1", store: b.store, overlay: state.NewOverlay(b.state)}
		for _, c := range []struct {
			node        string
			lasts, want time.Duration
		}{
			{"n1", 48 * time.Millisecond, 48 * time.Millisecond},
			{"n1", time.Hour, overlayTimeout},
			{"n2", time.Hour, 0},
		} {
			r.overlay.Set([]state.Exclusion{{Node: c.node, ID: "a", Kind: state.Removed}})
			end := time.AfterFunc(c.lasts, func() { r.overlay.Set(nil) })
			began := time.Now()
			r.awaitOverlay(b.state.Snapshot())
			end.Stop()
			if got := time.Since(began); got != c.want {
				t.Errorf("an exclusion on %s that lasts %v: waited %v, want %v", c.node, c.lasts, got, c.want)
			}
		}
	})
}
