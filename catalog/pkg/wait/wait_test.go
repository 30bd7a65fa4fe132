package wait

import (
	"context"
	"errors"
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
	b, seen := Backoff{Min: 200, Max: 1000}, map[time.Duration]bool{}
	for range 100 {
		b.Reset()
		for retries, limit := range []time.Duration{200, 400, 800, 1000, 1000} {
			got := b.Next()
			if seen[got] = true; got < limit/2 || got > limit {
				t.Fatalf("delay %v after %d retries, want %v to %v", got, retries, limit/2, limit)
			}
		}
	}
	if len(seen) < 100 {
		t.Errorf("only %d different delays", len(seen))
	}
	if got := b.Delay(1 << 30); got < 500 || got > 1000 {
		t.Errorf("delay %v after very many retries", got)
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
