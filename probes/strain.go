package probes

import (
	"time"

	"muster/catalog"
)

// A fast check sends 86,400 requests a day, which some endpoints cannot take. The check only says so. If it slowed down
// by itself, failures would leave DNS later than the manual promises, and nobody would know why.

const (
	// An endpoint that usually takes longer than maxCheapProbe is busy with probes for most of the time.
	maxCheapProbe = 500 * time.Millisecond
	// minTimedProbes keeps a slow start from counting as that.
	minTimedProbes = 3

	rateLimitNote = "\n(a rate limit hides failures from this check, which probes every second: exempt the path, or set an interval)"
)

// Strain returns how the probes of a fast check overtax its target, or "".
func (r *Runner) Strain(checkID string) catalog.Strain {
	c := r.check(checkID)
	if c == nil {
		return ""
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.rateLimited:
		return catalog.StrainRateLimited
	case len(c.slowness.durations) >= minTimedProbes && c.slowness.usual() > maxCheapProbe:
		return catalog.StrainSlow
	}
	return ""
}
