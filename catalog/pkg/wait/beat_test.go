package wait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBeat(t *testing.T) {
	const ms = time.Millisecond

	for _, c := range []struct {
		name     string
		beat     func() *Beat
		passed   time.Duration // since then
		interval time.Duration
		want     time.Duration
	}{
		{"between two beats", NewBeat, 450 * ms, BeatPeriod, 150 * ms},
		{"on a beat", NewBeat, 400 * ms, BeatPeriod, BeatPeriod},
		{"a longer interval", NewBeat, 1450 * ms, time.Second, 550 * ms},
		{"without a beat", func() *Beat { return nil }, 450 * ms, time.Second, time.Second},
		{"after a restart", func() *Beat {
			b := NewBeat()
			time.Sleep(70 * ms)
			b.Restart()
			return b
		}, 450 * ms, BeatPeriod, 150 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := c.beat()
			time.Sleep(c.passed)

			began := time.Now()
			if err := b.Tick(t.Context(), c.interval); err != nil || time.Since(began) != c.want {
				t.Errorf("%s: the tick comes after %v with the error %v, want %v", c.name, time.Since(began), err, c.want)
			}
		})
	}
}

func TestBeatsExistBeforeTheOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin := time.Now()
		got := NewBeat().Last(origin.Add(-300*time.Millisecond), time.Second)

		if want := origin.Add(-time.Second); !got.Equal(want) {
			t.Errorf("the last beat is at %v, want %v", got, want)
		}
	})
}
