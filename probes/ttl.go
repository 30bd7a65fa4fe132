package probes

import (
	"context"
	"fmt"
	"time"

	"muster/catalog"
)

// ttlState holds the last heartbeat of a TTL check.
type ttlState struct {
	at       time.Time     // zero if this process has received none
	every    time.Duration // between the last two heartbeats; 0 if unknown
	deadline time.Time     // when the check turns critical
	expired  bool          // the expiry has been reported
	output   string
}

// runTTL turns a check critical when no heartbeat arrives within its TTL. Heartbeats do not move the timer. It fires at
// least once per TTL, and is reset to the remaining time if it fires early.
func runTTL(ctx context.Context, c *check) {
	timer := time.NewTimer(c.startTTL(time.Now()))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			if c.runner.cfg.OwnDelay.CatchUp(ctx) != nil {
				return
			}
			timer.Reset(c.expire(time.Now()))
		case <-c.resend:
			c.resendTTL(time.Now())
		}
	}
}

// startTTL returns how long to wait for the first heartbeat.
func (c *check) startTTL(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ttl.deadline.IsZero() { // a heartbeat may arrive before this goroutine runs
		c.ttl.deadline = now.Add(c.def.TTL)
		if h, ok := c.runner.saved.heartbeats.Previous(c.def.ID); ok && c.saved.Probe == c.fingerprint {
			c.ttl.deadline, c.ttl.every = h.resumedDeadline(now, c.def.TTL, c.runner.saved.downtime), h.Every
		}
		c.save()
		c.runner.saved.heartbeats.KeepLater(c.def.ID, savedHeartbeat{c.ttl.deadline, c.ttl.every})
	}
	return c.ttl.deadline.Sub(now)
}

// RestartTTL gives a TTL check that was registered again a full TTL, and keeps its status. It ignores other checks.
func (r *Runner) RestartTTL(checkID string) {
	c := r.check(checkID)
	if c == nil || c.def.Kind() != catalog.KindTTL {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopped {
		c.ttl.deadline = time.Now().Add(c.def.TTL)
		c.save()
		r.saved.heartbeats.KeepLater(checkID, savedHeartbeat{c.ttl.deadline, c.ttl.every})
	}
}

// expire turns the check critical if its deadline has passed. It returns the delay until the next call.
func (c *check) expire(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if left := c.ttl.deadline.Sub(now); left > 0 {
		return left
	}
	if !c.stopped && !c.ttl.expired {
		c.state = checkState{status: catalog.Critical}
		c.recordMetrics(Result{Status: catalog.Critical}, 0)
		c.save()
		c.ttl.expired = c.reportOrLog("", c.expiredOutput(), now) // a failed report is repeated at the next call
	}
	return c.def.TTL
}

// expiredOutput returns the output of an expired check. The caller holds mu.
func (c *check) expiredOutput() string {
	text := fmt.Sprintf("TTL expired: no update within %v", c.def.TTL)
	if c.ttl.output != "" {
		text += ". Last output: " + c.ttl.output
	}
	return text
}

// resendTTL reports the current status again.
func (c *check) resendTTL(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return
	}
	output := c.ttl.output
	if c.ttl.expired {
		output = c.expiredOutput()
	}
	c.reportOrLog("", output, now)
}

// update handles a heartbeat: it reports the status and output, and extends the deadline. If the report fails, nothing
// changes.
func (c *check) update(s catalog.Status, output string, now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return errUnknownCheck(c.def.ID)
	}
	was := c.state
	c.state = checkState{status: s}
	if err := c.report(s, output, now); err != nil {
		c.state = was
		return err
	}
	c.reportFailed = false
	every := c.ttl.every
	if !c.ttl.at.IsZero() {
		every = now.Sub(c.ttl.at)
	}
	c.ttl = ttlState{at: now, every: every, deadline: now.Add(c.def.TTL), output: truncate(output, outputLimit(&c.def))}
	c.save()
	c.runner.saved.heartbeats.KeepLater(c.def.ID, savedHeartbeat{c.ttl.deadline, every})
	c.recordMetrics(Result{Status: s}, 0)
	return nil
}
