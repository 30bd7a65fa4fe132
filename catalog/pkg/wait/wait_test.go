package wait

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepOrWake(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		deadline, wake, want time.Duration
		err                  error
	}{
		"full sleep":   {never, never, time.Minute, nil},
		"woken":        {never, time.Second, time.Second, nil},
		"context ends": {time.Second, never, time.Second, context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
				defer cancel()
				wake := make(chan struct{})
				defer time.AfterFunc(c.wake, func() { close(wake) }).Stop()
				start := time.Now()
				err := SleepOrWake(ctx, time.Minute, wake)
				if took := time.Since(start); took != c.want || !errors.Is(err, c.err) {
					t.Errorf("returned %v after %v, want %v after %v", err, took, c.err, c.want)
				}
			})
		})
	}
}

func TestBackoff(t *testing.T) {
	b := Backoff{Min: 2, Max: 10}
	got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}
	b.Reset()
	got = append(got, b.Next())
	if want := []time.Duration{2, 4, 8, 10, 10, 2}; !slices.Equal(got, want) {
		t.Errorf("delays %v, want %v", got, want)
	}
}

func TestJitter(t *testing.T) {
	for _, d := range []time.Duration{0, 1, 2, time.Second} {
		for range 100 {
			if got := Jitter(d); got < d/2 || got > d {
				t.Fatalf("Jitter(%v) = %v", d, got)
			}
		}
	}
}
