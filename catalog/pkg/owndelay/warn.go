package owndelay

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog/pkg/throttle"
)

// Advice says what to do about a starved agent.
const Advice = "raise the agent's CPU quota or weight, move load off the host, or give checks an interval. " +
	"Swapping and a paused virtual machine look the same"

const warnLookInterval = 2 * time.Second

// Warn logs a warning while the process is starved, until ctx ends. It repeats it more and more rarely.
func (m *Meter) Warn(ctx context.Context, log *slog.Logger) {
	lines := throttle.Log{Interval: time.Minute, MaxInterval: 15 * time.Minute}

	for m.Beat.Tick(ctx, warnLookInterval) == nil {
		if m.Starved() && lines.Allow() {
			delay := m.Within(Window).Round(100 * time.Millisecond)
			log.Warn("this agent is short of CPU, so it answers late and finds failures late",
				"delayed_for", delay, "within", Window, "next", Advice)
		}
	}
}
