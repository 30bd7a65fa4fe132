package doctor

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// clockFacts describes how other clocks differ from that of this machine.
type clockFacts struct {
	agent    *offsetRange // of the agent's machine; nil if unknown
	leader   *offsetRange // nil if unknown
	synced   syncState
	maxError time.Duration // the kernel's estimate; valid only if synchronized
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

// syncState says whether the kernel's clock is synchronized.
type syncState int

const (
	syncUnknown syncState = iota // the system does not report it
	syncOff
	syncOn
)

func checkClock(ctx context.Context, c *agentInfo) []Finding {
	var f clockFacts
	if c.self != nil && c.clockError > 0 {
		f.agent = &offsetRange{c.clockOffset - c.clockError, c.clockOffset + c.clockError}
		f.leader = leaderClock(ctx, c)
	}
	f.synced, f.maxError = clockSync()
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
	var seen []string
	for _, d := range []struct {
		whose string
		*offsetRange
	}{{"the agent's machine", f.agent}, {"the leader's machine", f.leader}} {
		switch {
		case d.offsetRange == nil:
		case d.minOffset() >= clockFailOffset:
			return fail(remedy, "the clock of %s is %s", d.whose, d)
		case d.minOffset() >= clockWarnOffset:
			return warn(remedy, "the clock of %s is %s", d.whose, d)
		case d.minOffset() > 0:
			seen = append(seen, fmt.Sprintf("%s is %s", d.whose, d))
		default:
			seen = append(seen, d.whose+" agrees")
		}
	}
	switch f.synced {
	case syncOff:
		return warn(remedy, "%s", strings.Join(append(seen, "this machine does not synchronize its clock"), "; "))
	case syncOn:
		seen = append(seen, fmt.Sprintf("synchronized to %s", roundOffset(f.maxError)))
	}
	if len(seen) == 0 {
		return skip("neither the agent nor the system reports it")
	}
	return ok("%s", strings.Join(seen, "; "))
}
