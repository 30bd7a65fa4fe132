package throttle

import (
	"maps"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatedEvent(t *testing.T) {
	for name, c := range map[string]struct {
		log  *Log
		want map[int]int // second of a line: events suppressed before it
	}{
		"fixed":    {&Log{Interval: 10 * time.Second}, map[int]int{0: 0, 10: 9, 20: 9}},
		"doubling": {&Log{Interval: 2 * time.Second, MaxInterval: 8 * time.Second}, map[int]int{0: 0, 2: 1, 6: 3, 14: 7, 22: 7}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				got := map[int]int{}
				for second := range 25 {
					if suppressed, ok := c.log.AllowKey("a"); ok {
						got[second] = suppressed
					}
					time.Sleep(time.Second)
				}
				if !maps.Equal(got, c.want) {
					t.Errorf("logged %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestQuietPeriodResetsTheInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Log{MaxInterval: time.Minute}
		for i, step := range []struct {
			after time.Duration
			want  bool
		}{{0, true}, {0, false}, {time.Second, true}, {time.Second, false}, {time.Hour, true}, {time.Second, true}} {
			time.Sleep(step.after)
			if got := l.Allow(); got != step.want {
				t.Errorf("step %d: allowed %v", i, got)
			}
		}
	})
}

func TestKeysAreIndependentAndBounded(t *testing.T) {
	var l Log
	for i := range 3 * maxKeys {
		if _, ok := l.AllowKey(strconv.Itoa(i)); !ok || len(l.events) > maxKeys {
			t.Fatalf("key %d: allowed %v with %d keys kept", i, ok, len(l.events))
		}
	}
}
