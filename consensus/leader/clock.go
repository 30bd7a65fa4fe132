package leader

import (
	"slices"
	"time"
)

// commonTime returns what time it is by the clocks of most servers. It is not known while fewer than that have told.
// A leader whose clock is wrong would otherwise take steps too early that cannot be taken back.
func (c *checkups) commonTime() (now time.Time, known bool) {
	servers := c.servers()
	ahead := []time.Duration{0} // this server's own
	for _, s := range servers {
		if k, _ := c.of(s.ID); k.told && s.ID != c.self {
			ahead = append(ahead, k.ClockOff)
		}
	}
	slices.Sort(ahead)
	// Of two in the middle the earlier one counts: a step may be late.
	return time.Now().Add(ahead[(len(ahead)-1)/2]).UTC(), 2*len(ahead) > len(servers)
}
