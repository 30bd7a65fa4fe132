package gossip

import (
	"context"
	"log/slog"
	"math"
	"testing"
	"time"
)

// extrapolate fits a line to times that grow with the logarithm of the size, as in an epidemic, and evaluates it at to.
func extrapolate(sizes []int, times []time.Duration, to int) time.Duration {
	var n, x, y, xx, xy float64
	for i, size := range sizes {
		at, took := math.Log(float64(size)), float64(times[i])
		n, x, y, xx, xy = n+1, x+at, y+took, xx+at*at, xy+at*took
	}
	slope := (n*xy - x*y) / (n*xx - x*x)
	return time.Duration(y/n + slope*(math.Log(float64(to))-x/n))
}

func TestExtrapolate(t *testing.T) {
	times := []time.Duration{2 * time.Second, 3 * time.Second, 4 * time.Second}
	if got := extrapolate([]int{10, 100, 1000}, times, 10_000).Round(time.Millisecond); got != 5*time.Second {
		t.Errorf("after 2, 3 and 4 seconds for 10, 100 and 1,000, %v for 10,000", got)
	}
}

// failureLog is a log handler that counts an agent's "member failed" lines.
type failureLog struct{ s *simulation }

func (*failureLog) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (a *failureLog) WithAttrs([]slog.Attr) slog.Handler         { return a }
func (a *failureLog) WithGroup(string) slog.Handler              { return a }

func (a *failureLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message != "member failed" {
		return nil
	}
	r.Attrs(func(attr slog.Attr) bool {
		if attr.Key != "member" {
			return true
		}
		a.s.mu.Lock()
		defer a.s.mu.Unlock()
		_, dead := a.s.dead[attr.Value.String()]
		switch {
		case a.s.over:
		case dead:
			a.s.dead[attr.Value.String()]++
			a.s.last = time.Now()
		default:
			a.s.wrong++
		}
		return false
	})
	return nil
}
