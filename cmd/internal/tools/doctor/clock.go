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

	"muster/catalog/pkg/timesync"
	"muster/catalog/stats"
)

// clockFacts describes how other clocks differ from that of this machine.
type clockFacts struct {
	agent    *offsetRange // of the agent's machine; nil if unknown
	leader   *offsetRange // nil if unknown
	servers  []serverClock
	issued   string // the start of the agent's certificate if that is still to come, or ""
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
func serverClocks(c *agentInfo) (clocks []serverClock) {
	read := c.stats().List(stats.Clocks)
	for _, name := range slices.Sorted(maps.Keys(read)) {
		if ahead, valid := c.stats().Duration(stats.Clock(name)); valid {
			clocks = append(clocks, serverClock{name, ahead, "the agent's"})
		}
	}
	if len(clocks) > 0 {
		return clocks
	}

	health, err := c.ask.serverHealth()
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

// difference says how a clock differs, such as "2h0m0s behind the agent's".
func (s serverClock) difference() string {
	if s.ahead < 0 {
		return fmt.Sprintf("%s behind %s", roundOffset(-s.ahead), s.of)
	}
	return fmt.Sprintf("%s ahead of %s", roundOffset(s.ahead), s.of)
}

// describeOff describes servers whose clocks differ. Those that differ alike share a sentence, which points to the one
// clock that they are compared with.
func describeOff(servers []serverClock) (sentences []string) {
	var differences []string
	names := map[string][]string{}
	for _, s := range servers {
		by := s.difference()
		if names[by] == nil {
			differences = append(differences, by)
		}
		names[by] = append(names[by], s.name)
	}

	for _, by := range differences {
		form := "the clock of server %s is %s"
		if len(names[by]) > 1 {
			form = "the clocks of the servers %s are %s"
		}
		sentences = append(sentences, fmt.Sprintf(form, strings.Join(names[by], ", "), by))
	}
	return sentences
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

// roundOffset formats an offset that is not negative. Nobody sees that 499626h44m17s means 1970.
func roundOffset(d time.Duration) string {
	const day = 24 * time.Hour
	const year = 365 * day

	switch {
	case d >= 2*year:
		return fmt.Sprintf("%d years", d.Round(year)/year)
	case d >= 2*day:
		return fmt.Sprintf("%d days", d.Round(day)/day)
	case d >= 30*time.Minute:
		return d.Round(time.Minute).String()
	case d > time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Millisecond).String()
}

func checkClock(ctx context.Context, c *agentInfo) []Finding {
	var f clockFacts
	if c.self != nil && c.clockError > 0 {
		f.agent = &offsetRange{c.clockOffset - c.clockError, c.clockOffset + c.clockError}
		f.leader = leaderClock(ctx, c)
	}
	if c.self != nil {
		f.servers = serverClocks(c)
		f.issued = c.stats().Text(stats.ServerPort.NotBefore())
	}
	f.synced, f.maxError = timesync.Kernel()
	return f.evaluate()
}

// leaderClock reads the Date header of a request that only the leader answers. The header has a resolution of one
// second.
func leaderClock(ctx context.Context, c *agentInfo) *offsetRange {
	if c.reachesNoServer() {
		return nil
	}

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

	var differing []serverClock
	for _, s := range f.servers {
		worst = max(worst, s.ahead.Abs())

		if s.ahead.Abs() >= clockWarnOffset {
			differing = append(differing, s)
		} else {
			seen = append(seen, fmt.Sprintf("server %s agrees", s.name))
		}
	}
	off = append(off, describeOff(differing)...)

	switch {
	case worst >= clockFailOffset:
		return fail(remedy, "%s", strings.Join(off, "; "))
	case f.issued != "": // the only sign if no server answers, or if all clocks are behind
		return fail(remedy, "the agent's certificate begins only at %s, so its clock is behind, or the issuer's was ahead", f.issued)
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
