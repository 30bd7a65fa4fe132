package leader

import (
	"slices"
	"time"
)

// commonTime returns the median time of the servers' clocks. known is false until a majority has reported. A leader
// with a wrong clock would otherwise take irreversible steps too early.
func (c *healthMonitor) commonTime() (now time.Time, known bool) {
	servers := c.servers()
	ahead := []time.Duration{0} // this server
	for _, s := range servers {
		if k, _ := c.get(s.ID); k.hasClock && s.ID != c.self {
			ahead = append(ahead, k.ClockOff)
		}
	}
	slices.Sort(ahead)
	// Of two middle values take the earlier: a late step is harmless.
	return time.Now().Add(ahead[(len(ahead)-1)/2]).UTC(), 2*len(ahead) > len(servers)
}
