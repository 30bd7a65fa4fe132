package probes

import "time"

// stopwatchStep is the resolution of a stopwatch.
const stopwatchStep = 250 * time.Millisecond

// stopwatch measures how long this process has waited while it ran.
//
// After a pause of the agent, such as the migration of its virtual machine, every running probe is overdue by the clock.
// Yet its reply may have come long ago. So a stopwatch counts ticks, and a pause of any length is one tick.
type stopwatch struct {
	ticker   *time.Ticker // the owner calls step for each tick
	counted  time.Duration
	lastStep time.Time
	paused   bool
}

func startStopwatch() *stopwatch {
	return &stopwatch{ticker: time.NewTicker(stopwatchStep), lastStep: time.Now()}
}

func (s *stopwatch) stop() { s.ticker.Stop() }

// step counts a tick, and returns the time so far.
func (s *stopwatch) step() time.Duration {
	s.paused = s.sawPause()
	s.lastStep = time.Now()
	s.counted += stopwatchStep

	return s.counted
}

// sawPause reports whether a tick has been lost.
func (s *stopwatch) sawPause() bool {
	return s.paused || time.Since(s.lastStep) > 2*stopwatchStep
}
