package owndelay_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/owndelay/delaytest"
)

const ms, second = time.Millisecond, time.Second

type process = delaytest.Process

func TestMeter(t *testing.T) {
	for _, c := range []struct {
		name          string
		live          func(*process)
		total, recent time.Duration
		starved       bool
	}{
		{"on time", func(*process) { time.Sleep(time.Minute) }, 0, 0, false},
		{"the scheduler's usual delay", func(p *process) { p.Starve(time.Minute, 270*ms) }, 0, 0, false},
		{"a short stall", func(p *process) { p.Stall(second) }, 750 * ms, 750 * ms, false},
		{"a long stall", func(p *process) { p.Stall(3 * second) }, 2750 * ms, 2750 * ms, true},
		{"a stall that is not over", func(p *process) { p.Stop(); time.Sleep(3 * second) }, 2750 * ms, 2750 * ms, true},
		{"a stall beyond the window", func(p *process) { p.Stall(time.Hour) }, time.Hour - 250*ms, owndelay.Window, true},
		{"an old stall", func(p *process) { p.Stall(3 * second); time.Sleep(29 * second) }, 2750 * ms, second, false},
		{"a quota", func(p *process) { p.Stall(300 * ms); p.Starve(10*second, 100*ms) }, 8050 * ms, 8050 * ms, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := delaytest.Start(t)
			c.live(p)

			if total, recent := p.Total(), p.Within(owndelay.Window); total != c.total || recent != c.recent {
				t.Errorf("%s: %v in all and %v lately, want %v and %v", c.name, total, recent, c.total, c.recent)
			}
			if p.Starved() != c.starved {
				t.Errorf("%s: starved is %t", c.name, !c.starved)
			}
		})
	}
}

// Each wait is for a second. The stall begins with it, and its first 250 ms go unnoticed.
func TestWaitsCountRunningTime(t *testing.T) {
	waits := map[string]func(*owndelay.Meter){
		"Sleep": func(m *owndelay.Meter) { _ = m.Sleep(context.Background(), second) },
		"AfterFunc": func(m *owndelay.Meter) {
			rung := make(chan struct{})
			m.AfterFunc(second, func() { close(rung) })
			<-rung
		},
	}

	for name, wait := range waits {
		for stall, want := range map[time.Duration]time.Duration{0: second, 5 * second: 5750 * ms} {
			synctest.Test(t, func(t *testing.T) {
				p := delaytest.Start(t)
				began := time.Now()

				var waiting sync.WaitGroup
				waiting.Go(func() { wait(p.Meter) })
				p.Stall(stall)
				waiting.Wait()

				if took := time.Since(began); took != want {
					t.Errorf("%s with a stall of %v takes %v, want %v", name, stall, took, want)
				}
			})
		}
	}
}

func TestAnAlarmStopsAfterItWasPostponed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := delaytest.Start(t)
		stop := p.AfterFunc(second, func() { t.Error("it rings") })
		p.Stall(5 * second)

		if !stop() {
			t.Error("stop comes too late")
		}
		time.Sleep(time.Minute)
	})
}

func TestTheWarningIsThrottled(t *testing.T) {
	for lasts, want := range map[time.Duration]int{second: 0, 3 * second: 1, 10 * time.Minute: 4} {
		synctest.Test(t, func(t *testing.T) {
			p := delaytest.Start(t)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
			defer cancel()

			var log bytes.Buffer
			var warning sync.WaitGroup
			warning.Go(func() { p.Warn(ctx, slog.New(slog.NewTextHandler(&log, nil))) })
			p.Starve(lasts, second)
			warning.Wait()

			if got := strings.Count(log.String(), "short of CPU"); got != want {
				t.Errorf("starved for %v: %d warnings, want %d", lasts, got, want)
			}
		})
	}
}
