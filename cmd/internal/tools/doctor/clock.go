package doctor

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/catalog/client"
	"muster/catalog/pkg/timesync"
)

// clockFacts describes how other clocks differ from that of this machine.
type clockFacts struct {
	agent    *offsetRange // of the agent's machine; nil if unknown
	leader   *offsetRange // nil if unknown
	servers  []serverClock
	synced   timesync.State
	maxError time.Duration // the kernel's estimate; valid only if synchronized
}

// serverClock says how far the clock of a server is ahead of another one.
type serverClock struct {
	name  string
	ahead time.Duration
	of    string // whose clock it is compared with
}

// serverClocks returns the clocks that the agent has read. A client reads them only while it renews or is refused, so
// otherwise the leader's readings count.
func serverClocks(ctx context.Context, c *agentInfo) (clocks []serverClock) {
	read := c.self.Stats["clocks"]
	for _, name := range slices.Sorted(maps.Keys(read)) {
		if ahead, err := time.ParseDuration(read[name]); err == nil {
			clocks = append(clocks, serverClock{name, ahead, "the agent's"})
		}
	}
	if len(clocks) > 0 {
		return clocks
	}

	health, err := c.Agent.AutopilotHealth(ctx, client.Query{})
	if err != nil {
		return nil // the quorum check reports the error
	}
	for _, s := range health.Servers {
		if ahead, err := time.ParseDuration(s.ClockOffset); err == nil {
			clocks = append(clocks, serverClock{s.Name, ahead, "the leader's"})
		}
	}
	return clocks
}

func (s serverClock) String() string {
	switch {
	case s.ahead >= clockWarnOffset:
		return fmt.Sprintf("the clock of server %s is %s ahead of %s", s.name, roundOffset(s.ahead), s.of)
	case s.ahead <= -clockWarnOffset:
		return fmt.Sprintf("the clock of server %s is %s behind %s", s.name, roundOffset(-s.ahead), s.of)
	}
	return fmt.Sprintf("server %s agrees", s.name)
}

// offsetRange holds the bounds on how far a clock is ahead.
type offsetRange struct{ low, high time.Duration }

// minOffset returns the smallest absolute offset within the bounds.
func (d offsetRange) minOffset() time.Duration {
	switch {
	case d.low > 0:
		return d.low
	case d.high < 0:
		return -d.high
	}
	return 0
}

func (d offsetRange) String() string {
	if d.low > 0 {
		return fmt.Sprintf("%s ahead of this one", roundOffset(d.low))
	}
	return fmt.Sprintf("%s behind this one", roundOffset(-d.high))
}

func roundOffset(d time.Duration) time.Duration {
	if d > time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}

func checkClock(ctx context.Context, c *agentInfo) []Finding {
	var f clockFacts
	if c.self != nil && c.clockError > 0 {
		f.agent = &offsetRange{c.clockOffset - c.clockError, c.clockOffset + c.clockError}
		f.leader = leaderClock(ctx, c)
	}
	if c.self != nil {
		f.servers = serverClocks(ctx, c)
	}
	f.synced, f.maxError = timesync.Kernel()
	return f.evaluate()
}

// leaderClock reads the Date header of a request that only the leader answers. The header has a resolution of one
// second.
func leaderClock(ctx context.Context, c *agentInfo) *offsetRange {
	sent := time.Now()
	answer, err := c.Agent.Raw(ctx, "/v1/operator/raft/configuration", url.Values{}, 1<<20)
	if err != nil {
		return nil // the quorum check reports a missing leader
	}
	at, err := http.ParseTime(answer.Header.Get("Date"))
	if err != nil {
		return nil
	}
	return &offsetRange{time.Until(at), at.Add(time.Second).Sub(sent)}
}

const (
	clockWarnOffset = 2 * time.Second // makes logs and ages hard to compare
	clockFailOffset = time.Minute     // makes certificates appear expired or not yet valid
)

func (f clockFacts) evaluate() []Finding {
	const remedy = "synchronize all clocks with chrony or systemd-timesyncd"

	var seen, off []string
	var worst time.Duration
	for _, d := range []struct {
		machine string
		*offsetRange
	}{{"the agent's machine", f.agent}, {"the leader's machine", f.leader}} {
		if d.offsetRange == nil {
			continue
		}
		worst = max(worst, d.minOffset())

		switch {
		case d.minOffset() >= clockWarnOffset:
			off = append(off, fmt.Sprintf("the clock of %s is %s", d.machine, d))
		case d.minOffset() > 0:
			seen = append(seen, fmt.Sprintf("%s is %s", d.machine, d))
		default:
			seen = append(seen, d.machine+" agrees")
		}
	}
	for _, s := range f.servers {
		worst = max(worst, s.ahead.Abs())

		if s.ahead.Abs() >= clockWarnOffset {
			off = append(off, s.String())
		} else {
			seen = append(seen, s.String())
		}
	}

	switch {
	case worst >= clockFailOffset:
		return fail(remedy, "%s", strings.Join(off, "; "))
	case worst >= clockWarnOffset:
		return warn(remedy, "%s", strings.Join(off, "; "))
	}

	switch f.synced {
	case timesync.Off:
		return warn(remedy, "%s", strings.Join(append(seen, "this machine does not synchronize its clock"), "; "))
	case timesync.On:
		seen = append(seen, fmt.Sprintf("synchronized to %s", roundOffset(f.maxError)))
	}
	if len(seen) == 0 {
		return skip("neither the agent nor the system reports it")
	}
	return ok("%s", strings.Join(seen, "; "))
}
