package probes

import (
	"time"

	"muster/catalog"
)

// Next returns when a check is due for its next probe, or when a TTL check expires. A wake-up or heartbeat may come
// earlier. It returns the zero time for unknown checks, aliases, expired TTL checks, and checks that were not probed
// yet.
func (r *Runner) Next(checkID string) time.Time {
	c := r.check(checkID)
	if c == nil {
		return time.Time{}
	}
	switch c.def.Kind() {
	case catalog.KindAlias:
		return time.Time{}
	case catalog.KindTTL:
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.ttl.expired {
			return time.Time{}
		}
		return c.ttl.deadline
	}
	if next := c.next.Load(); next != 0 {
		return time.Unix(0, next)
	}
	return time.Time{}
}
