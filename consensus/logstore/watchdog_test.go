package logstore

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/owndelay/delaytest"
)

func TestWatchdog(t *testing.T) {
	type write struct{ at, takes time.Duration }
	for _, tc := range []struct {
		name   string
		writes []write
		want   []time.Duration // times of the changes: stalled, recovered, stalled, ...
	}{
		{"quick", []write{{0, 10}, {20, 99}}, nil},
		{"slow", []write{{0, 150}}, []time.Duration{100, 150}},
		{"slow twice", []write{{0, 150}, {200, 120}}, []time.Duration{100, 150, 300, 320}},
		{"two at once", []write{{0, 200}, {50, 300}}, []time.Duration{100, 350}},
		{"one within another", []write{{0, 400}, {50, 150}}, []time.Duration{100, 400}},
		{"a quick one beside", []write{{0, 200}, {120, 10}}, []time.Duration{100, 200}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var transitions []time.Duration
				var w *Watchdog
				w = newWatchdog(100, nil, func(stalled bool) {
					if stalled != (len(transitions)%2 == 0) || w.Stalled() != stalled {
						t.Errorf("transition %d is %v", len(transitions), stalled)
					}
					transitions = append(transitions, time.Since(began))
				})
				failed := errors.New("disk")
				for _, write := range tc.writes {
					go func() {
						<-time.After(write.at)
						if err := w.watch(func() error { <-time.After(write.takes); return failed }); err != failed {
							t.Errorf("guard: %v", err)
						}
					}()
				}
				<-time.After(time.Second)
				synctest.Wait()
				if !slices.Equal(transitions, tc.want) || int(w.stalls.Load()) != len(tc.want)/2 {
					t.Errorf("transitions at %d, want %d", transitions, tc.want)
				}
			})
		})
	}
}

func TestStallSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchdog(100, nil, func(bool) {})
		notified := func() bool {
			select {
			case <-w.StallSignal():
				return true
			default:
				return false
			}
		}
		early := w.StallSignal()
		go w.watch(func() error { <-time.After(200); return nil })
		<-early
		if !notified() {
			t.Error("the signal is not closed during a stall")
		}
		<-time.After(150)
		if notified() {
			t.Error("the signal is still closed after the stall")
		}
	})
}

func TestTimeoutFollowsWriteTimes(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name   string
		writes []time.Duration
		want   time.Duration
	}{
		{"fast", []time.Duration{ms, ms, ms}, 1500 * ms},
		{"one stall at the start", []time.Duration{time.Minute, ms}, 1500 * ms},
		{"two stalls", []time.Duration{ms, ms, ms, time.Minute, time.Minute}, 1500 * ms},
		{"slow from the start", []time.Duration{400 * ms, 800 * ms}, 4 * time.Second},
		{"has become slow", []time.Duration{ms, ms, ms, ms, ms, 400 * ms, 400 * ms, 400 * ms}, 4 * time.Second},
		{"fast again", []time.Duration{400 * ms, 400 * ms, 400 * ms, ms, ms, ms}, 1500 * ms},
		{"very slow", []time.Duration{time.Minute, time.Minute}, 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWatchdog(1500*ms, nil, func(bool) {})
			for _, takes := range tc.writes {
				_ = w.measure(func() error { <-time.After(takes); return nil })
			}
			if got := w.Timeout(); got != tc.want {
				t.Errorf("%s: the limit is %v, want %v", tc.name, got, tc.want)
			}
		})
	}
}

// The process stalls for 3 s during a write.
func TestOwnDelayIsNoStallOfTheDisk(t *testing.T) {
	for takes, want := range map[time.Duration]uint64{3 * time.Second: 0, 5 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			process := delaytest.Start(t)
			w := newWatchdog(1500*time.Millisecond, process.Meter, func(bool) {})

			_ = w.measure(func() error {
				process.Stall(3 * time.Second)
				<-time.After(takes - 3*time.Second)
				return nil
			})

			if got := w.Stalls(); got != want {
				t.Errorf("a write of %v: %d stalls, want %d", takes, got, want)
			}
		})
	}
}
