package leader

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

func TestNothingExpiresWithoutAgreementOnTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeLog{state: state.New()}
		apply := func(c command.Command) {
			if _, err := s.Apply(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		end := time.Now().Add(time.Hour)
		token := acl.Token{AccessorID: uuid.New().String(), SecretID: uuid.New().String(), CreateTime: time.Now(), ExpirationTime: &end}
		record := dynamic.Record{
			ID:  dynamic.ID{Owner: dynamic.MakeName([]string{"host"}, false), Type: 1, Data: []byte{10, 0, 0, 1}},
			Key: "dhcp", Written: time.Now(), Lifetime: time.Hour,
		}
		apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
		apply(&command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Node: "web1"}, Until: end}})
		apply(&command.ChangeACL{Change: acl.Change{SetToken: &token}})
		apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "dhcp", Algorithm: "hmac-sha256", Secret: make(dynamic.Secret, 32), Names: []string{"*"}}})
		snap := s.state.Snapshot()
		apply(&command.ChangeRecords{Key: "dhcp", KeyIndex: snap.TSIGKey("dhcp").ModifyIndex, Basis: snap.RecordsIndex(), Put: []dynamic.Record{record}})

		// This machine is four minutes ahead of the common time.
		var agreed atomic.Bool
		now := func() (time.Time, bool) { return time.Now().Add(-4 * time.Minute), agreed.Load() }
		log := slog.New(slog.DiscardHandler)
		go (&holdClock{applier: s, snapshot: s.state.Snapshot, now: now, log: log}).run(t.Context())
		go (&recordClock{applier: s, snapshot: s.state.Snapshot, now: now, log: log}).run(t.Context())
		go (&tokenClock{applier: s, snapshot: s.state.Snapshot, now: now, initial: func() string { return "" }, log: log}).run(t.Context())

		for _, step := range []struct {
			name   string
			agreed bool
			until  time.Time
			stay   bool
		}{
			{"only this clock has passed the end", true, end.Add(3 * time.Minute), true},
			{"no majority agrees", false, end.Add(time.Hour), true},
			{"a majority agrees", true, end.Add(time.Hour + 2*time.Second), false},
		} {
			agreed.Store(step.agreed)
			time.Sleep(time.Until(step.until))

			snap := s.state.Snapshot()
			holds, _ := snap.Holds()
			_, hasToken := snap.ACL().Token(token.AccessorID)
			for what, stays := range map[string]bool{"hold": len(holds) > 0, "token": hasToken, "record": snap.RecordUsage("").Records > 0} {
				if stays != step.stay {
					t.Errorf("%s: the %s stays: %v, want %v", step.name, what, stays, step.stay)
				}
			}
		}
	})
}
