package leader

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

// recordState applies commands directly, like a single server.
type recordState struct{ *state.State }

func (s recordState) Apply(_ context.Context, c command.Command) (command.Result, error) {
	return s.State.Apply(s.Applied()+1, c)
}

// A record is removed when it has not been refreshed for its lifetime, and not before.
func TestRecordsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := recordState{state.New()}
		apply := func(c command.Command) {
			t.Helper()
			if res, err := s.Apply(t.Context(), c); err != nil || !res.OK {
				t.Fatal(res, err)
			}
		}
		apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
		apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "dhcp", Algorithm: "hmac-sha256", Secret: make(dynamic.Secret, 32), Names: []string{"*"}}})
		write := func(host byte, lifetime time.Duration) {
			t.Helper()
			snap := s.Snapshot()
			apply(&command.ChangeRecords{Key: "dhcp", KeyIndex: snap.TSIGKey("dhcp").ModifyIndex, Basis: snap.RecordsIndex(), Put: []dynamic.Record{{
				ID: dynamic.ID{Owner: dynamic.MakeName([]string{"host"}, false), Type: 1, Data: []byte{10, 0, 0, host}}, Key: "dhcp", Written: time.Now(), Lifetime: lifetime,
			}}})
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		clock := &recordClock{applier: s, snapshot: s.Snapshot, log: slog.New(slog.DiscardHandler)}
		go func() { defer close(ended); clock.run(ctx) }()
		write(1, time.Hour)
		write(2, time.Hour)
		write(3, 0)
		for _, step := range []struct {
			after time.Duration
			again bool
			left  int
		}{{40 * time.Minute, true, 3}, {19 * time.Minute, false, 3}, {2 * time.Minute, false, 2}, {time.Hour, false, 1}, {1000 * time.Hour, false, 1}} {
			time.Sleep(step.after)
			synctest.Wait()
			if n := s.Snapshot().RecordUsage("").Records; n != step.left {
				t.Errorf("%v later there are %d records, want %d", step.after, n, step.left)
			}
			if step.again {
				write(1, time.Hour)
			}
		}
		cancel()
		<-ended
	})
}
