// Package clock says what time a majority of the servers agrees on.
//
// A server takes a step that depends on the date and cannot be undone only while that majority includes its own clock.
// Otherwise one machine that is a month ahead for a second deletes tokens, holds and records for the whole cluster, or
// gives itself a certificate that nobody accepts.
package clock

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/notify"
)

const (
	// Tolerance is how far clocks may differ and still agree. Certificates allow for five minutes, and the rest is for
	// the error of a reading.
	Tolerance = 5*time.Minute + 10*time.Second
	// readingLifetime is how long the time of a server counts after it was read.
	readingLifetime = time.Minute
)

// Common compares this agent's clock with those of the servers. It is safe for concurrent use.
type Common struct {
	cfg        Config
	changes    notify.Notifier
	confirming chan struct{} // capacity 1: held during [Common.Confirm]

	mu       sync.Mutex
	voters   Voters
	readings map[string]reading // by address
	polled   time.Time          // when the last poll of these voters ended
}

// Voters are the servers whose clocks count.
type Voters struct {
	Self   bool     // this agent is one of them
	Others []string // the addresses of their server ports
}

// reading is the time of another server. It advances with the monotonic clock, so a jump of this machine's wall clock
// shows as an offset at once, and not only after the next poll.
type reading struct {
	theirs   time.Time // without a monotonic part
	taken    time.Time
	differed bool // from this machine's time when it was taken, by more than Tolerance
}

// ahead returns how far that clock is ahead of this one.
func (r reading) ahead(now time.Time) time.Duration { return r.theirs.Add(now.Sub(r.taken)).Sub(now) }

// counts reports whether the reading still says something about that server.
//
// Two clocks agree only if they were seen to agree. A bad time source may put one server a month ahead, and another one
// just after the first was set right or turned off. The old reading would give the second a majority that never existed.
func (r reading) counts(now time.Time) bool {
	if now.Sub(r.taken) > readingLifetime {
		return false
	}
	return !r.differed || r.ahead(now).Abs() > Tolerance
}

// New returns a Common that knows no other clock yet.
func New(cfg Config) *Common {
	return &Common{cfg: cfg, confirming: make(chan struct{}, 1), readings: map[string]reading{}}
}

// Note records the time that the server at an address has just reported.
func (c *Common) Note(address string, theirs time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	r := reading{theirs: theirs.Round(0), taken: time.Now()}
	r.differed = r.ahead(r.taken).Abs() > Tolerance
	c.readings[address] = r
}

// Others returns how far the clock of each other server is ahead of this one, by address. Silent servers are missing.
func (c *Common) Others() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	maps.DeleteFunc(c.readings, func(_ string, r reading) bool { return !r.counts(now) })

	ahead := make(map[string]time.Duration, len(c.readings))
	for address, r := range c.readings {
		ahead[address] = r.ahead(now)
	}
	return ahead
}

// Offset returns how far this clock is ahead of the common time. known is false if no majority of the voters has clocks
// that are close to each other.
func (c *Common) Offset() (offset time.Duration, known bool) {
	others := c.Others()

	c.mu.Lock()
	voters := c.voters
	c.mu.Unlock()

	var clocks []time.Duration
	count := len(voters.Others)
	if voters.Self {
		clocks = append(clocks, 0)
		count++
	}
	for _, address := range voters.Others {
		if ahead, answered := others[address]; answered {
			clocks = append(clocks, ahead)
		}
	}

	common, known := agreement(clocks, count/2+1)
	return -common, known
}

// agreement returns the latest time that a quorum of the clocks has reached, because a late step is harmless. known is
// false unless a quorum of them is within [Tolerance]. The result is then one of that quorum.
func agreement(clocks []time.Duration, quorum int) (common time.Duration, known bool) {
	slices.Sort(clocks)
	for first := 0; first+quorum <= len(clocks); first++ {
		if clocks[first+quorum-1]-clocks[first] <= Tolerance {
			return clocks[len(clocks)-quorum], true
		}
	}
	return 0, false
}

// Now returns the common time. agreed is false unless a majority of the voters agrees with this clock. The time is
// then that of this machine, and no reason to delete anything.
func (c *Common) Now() (now time.Time, agreed bool) {
	now = time.Now() // first, so that a jump after this line is not part of the result

	offset, known := c.Offset()
	if !known || offset.Abs() > Tolerance {
		return now, false
	}
	return now.Add(-offset), true
}

// Correction returns what to add to this machine's time to get the common time. It is 0 unless this clock is wrong.
func (c *Common) Correction() time.Duration {
	offset, _ := c.Offset()
	if offset.Abs() <= Tolerance {
		return 0
	}
	return -offset
}

// Err returns an error if a majority of the voters agrees on another time than this machine's.
func (c *Common) Err() error {
	correction := c.Correction()
	if correction == 0 {
		return nil
	}

	now := time.Now().UTC()
	return fmt.Errorf("the clock of this server is wrong by %v: it is %s here, and %s on most servers",
		correction.Abs().Round(time.Second), now.Format(time.RFC3339), now.Add(correction).Format(time.RFC3339))
}

// Deviation is [Common.Offset] for monitoring. Without a majority nobody knows which clock is wrong, so it returns the
// largest difference to another server. known is false if there is nothing to compare with.
func (c *Common) Deviation() (offset time.Duration, known bool) {
	if offset, known = c.Offset(); known {
		return offset, true
	}

	for _, ahead := range c.Others() {
		if ahead.Abs() >= offset.Abs() {
			offset = -ahead
		}
		known = true
	}
	return offset, known
}
