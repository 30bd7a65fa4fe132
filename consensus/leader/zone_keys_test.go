package leader

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/command"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
)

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
