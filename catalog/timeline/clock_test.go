package timeline

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/state"
)

const month = 30 * 24 * time.Hour

func TestEventsExpireOnlyByASteadyCommonTime(t *testing.T) {
	for _, row := range []struct {
		name    string
		lasts   time.Duration // the clock is a month ahead
		agreed  bool
		deleted bool
	}{
		{name: "a jump of seconds", lasts: 4 * time.Second, agreed: true},
		{name: "a jump of half an hour", lasts: 30 * time.Minute, agreed: true},
		{name: "no majority agrees", lasts: 5 * time.Hour},
		{name: "the month has really passed", lasts: 5 * time.Hour, agreed: true, deleted: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var jumped atomic.Bool
				s := newServer(t, t.TempDir())
				s.cfg.Now = func() (time.Time, bool) {
					if jumped.Load() {
						return time.Now().Add(month), row.agreed
					}
					return time.Now(), true
				}
				go s.Run(t.Context())
				s.commit(nil, set("before", ""))
				time.Sleep(3 * time.Hour)

				jumped.Store(true)
				s.commit(nil, set("during", ""))
				time.Sleep(row.lasts)
				jumped.Store(false)
				time.Sleep(3 * time.Hour)

				stored, err := os.ReadFile(filepath.Join(s.dir, fileName))
				if deleted := !strings.Contains(string(stored), "before"); err != nil || deleted != row.deleted {
					t.Errorf("deleted is %v, with the error %v", deleted, err)
				}

				s.commit(nil, set("after", ""))
				if got := describe(s.events(Query{}, nil)); !strings.Contains(got, "key after: created") {
					t.Errorf("the history records nothing any more:\n%s", got)
				}
			})
		})
	}
}

func TestAHistoryThatBeginsInTheFutureShowsNewEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		s.state.ApplyAll([]state.LogEntry{{Index: 1, Command: set("future", ""), Time: time.Now().Add(month)}})
		s.commit(nil, set("present", ""))

		s.expect(Query{}, nil, `
			key future: created
			cluster: gap | the clock was set back, and earlier events have later dates
			key present: created
		`)
	})
}
