package agent

import (
	"context"
	"time"
)

// drainMargin is the time for a change to reach all agents. It is added to the DNS TTL.
const drainMargin = time.Second

// drainTime returns how long DNS answers may still name a service instance after its removal. An empty serviceID means
// any instance of this node. It assumes that other agents have the same TTLs.
func (a *Agent) drainTime(serviceID string) time.Duration {
	cfg := a.config().DNSConfig()
	var longest time.Duration
	for _, i := range a.store.Instances() {
		if serviceID == "" || i.ID == serviceID {
			longest = max(longest, cfg.LongestTTL(i))
		}
	}
	return longest + drainMargin
}

// drainNode removes this node from DNS answers and waits until cached answers have expired. It returns when the drain
// began, which is earlier if an operator has already drained the node.
func (a *Agent) drain(ctx context.Context) (since time.Time, err error) {
	if since, err = a.store.Drain("", "leaving"); err != nil {
		return since, err
	}
	wait := time.Until(since.Add(a.drainTime("")))
	if wait <= 0 {
		return since, nil
	}
	a.logs.Info("draining before leaving", "wait", wait.Round(time.Millisecond))
	rest(ctx, wait)
	return since, nil
}

// LeaveTime returns the longest time that Leave spends draining.
func (a *Agent) LeaveTime() time.Duration {
	if !a.config().DrainOnLeave {
		return 0
	}
	return a.drainTime("")
}
