package owndelay

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/wait"
)

// A CPU quota lets a process run for the first 30 ms of every 100. A step that ends later is woken in the next period.
func TestAMeterOnTheBeatSeesAQuotaInEveryPhase(t *testing.T) {
	const period, runs = 100 * time.Millisecond, 30 * time.Millisecond

	for phase := time.Duration(0); phase < period; phase += 5 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			quotaBegan := time.Now()
			time.Sleep(phase)
			m := &Meter{Beat: wait.NewBeat()}

			for time.Since(quotaBegan) < time.Minute {
				time.Sleep(m.nextStep())
				if into := time.Since(quotaBegan) % period; into >= runs {
					time.Sleep(period - into)
				}
			}

			if !m.Starved() {
				t.Errorf("with beats %v into a period, the meter sees only %v of delay", phase, m.Total())
			}
		})
	}
}

func TestMostIdleStepsEndOnTheBeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		m := &Meter{Beat: wait.NewBeat()}

		offBeat := 0
		for range 100 {
			step := m.nextStep()
			if step > wait.BeatPeriod {
				t.Fatalf("a step of %v skips a beat", step)
			}

			time.Sleep(step)
			if time.Since(began)%wait.BeatPeriod != 0 {
				offBeat++
			}
		}

		if offBeat > 100/offBeatEvery {
			t.Errorf("%d of 100 steps wake the process between two beats", offBeat)
		}
	})
}
