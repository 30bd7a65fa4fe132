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
	"muster/catalog/zonekeys"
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

func TestZoneKeysRoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &fakeLog{state: state.New()}
		key := func(n byte) zonekeys.Key {
			return zonekeys.Key{Public: append(make([]byte, 63), n), Private: zonekeys.Secret{n}}
		}
		set, err := zonekeys.New(key(1), zonekeys.DefaultHoldDown, time.Now()).Roll(key(2), true, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []command.Command{&command.SetLevel{Level: 3}, &command.SetZoneKeys{Keys: set}} {
			if _, err := d.Apply(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		clock := &zoneKeyClock{applier: d, snapshot: d.state.Snapshot, now: func() (time.Time, bool) { return time.Now(), true }, log: slog.New(slog.DiscardHandler)}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go clock.run(ctx)
		for _, c := range []struct {
			after time.Duration
			want  string
		}{{time.Hour, "active, coming"}, {24 * time.Hour, "leaving, active"}, {35 * 24 * time.Hour, "revoked, active"}, {30 * 24 * time.Hour, "active"}} {
			time.Sleep(c.after)
			synctest.Wait()
			if got := d.state.Snapshot().ZoneKeySet().String(); got != c.want {
				t.Errorf("%v later: %s, want %s", c.after, got, c.want)
			}
		}
	})
}
