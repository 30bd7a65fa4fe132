package probes

import (
	"fmt"
	"slices"
	"time"

	"muster/catalog"
)

// A replica is detached while it does not replicate. A check with the role "replicating" should then fail, so that
// readers get no old data.
//
// But when the primary dies, all replicas are detached at once. They miss nothing, and readers have nowhere else to go.
// So a detached replica fails its check only after its agent has seen a healthy primary for a while.

// maxDetachedTime is how long a replica may be detached from a healthy primary. It covers a reconnect, and the time
// until muster notices that the primary is dead.
const maxDetachedTime = 10 * time.Second

// detachment is what a check remembers of a replica that is detached.
type detachment struct {
	since    time.Time // since when it has been detached while the primary was healthy, or zero
	outdated bool      // that has lasted too long, so the check fails until the replica replicates, even if the primary dies
}

// primaryState is what an agent knows about the primary of a service.
type primaryState int

const (
	primaryUnknown primaryState = iota // the agent's catalog is not current, or lacks the instance
	primaryHealthy
	primaryMissing
)

// judgeDetached returns what a result counts as. It changes only that of a detached replica.
func (c *check) judgeDetached(res Result) Result {
	if !c.def.AsksForRole(catalog.RoleReplicating) {
		return res
	}
	primary := c.primaryState()

	c.mu.Lock()
	defer c.mu.Unlock()

	c.detachment = c.detachment.after(res, primary, time.Now())
	if !res.detached || c.detachment.outdated {
		return res
	}

	// An instance that lacks the tag gets no grace, because it may be a former primary that has booted read-only. The
	// agent of such a host starts with an old catalog, so it is not enough that it sees no primary.
	if c.state.status == catalog.Critical && primary != primaryMissing {
		return res
	}

	res.Status = catalog.Passing
	res.Output += fmt.Sprintf(" (this counts as a failure after %v with a healthy primary)", maxDetachedTime)
	return res
}

// after returns the detachment after a probe.
func (d detachment) after(res Result, primary primaryState, now time.Time) detachment {
	switch {
	case res.Status == catalog.Passing:
		return detachment{}
	case !res.detached, primary != primaryHealthy:
		d.since = time.Time{}
	case d.since.IsZero():
		d.since = now
	case now.Sub(d.since) >= maxDetachedTime:
		d.outdated = true
	}
	return d
}

// primaryState looks for the primary of the check's service in the agent's catalog.
func (c *check) primaryState() primaryState {
	cfg := &c.runner.cfg
	if cfg.StateAge != nil && cfg.StateAge() >= maxBlindTime { // read first, so that it claims no more than snap has
		return primaryUnknown
	}

	snap := cfg.State.Snapshot()
	own := snap.Instance(cfg.Node, c.def.ServiceID)
	if own == nil {
		return primaryUnknown
	}

	tags := primaryTags(own, ruleOf(own, c.def.ID).Tag)
	if len(tags) == 0 { // the servers do not have the rules yet
		return primaryUnknown
	}

	entries := snap.Entries(own.Name)
	for _, tag := range tags {
		holds := func(e catalog.Entry) bool { return e.Instance.HasTag(tag) && e.Status().Healthy() }
		if !slices.ContainsFunc(entries, holds) {
			return primaryMissing
		}
	}
	return primaryHealthy
}

// primaryTags returns the tags that may name the primary of an instance's service. Those are the tags with
// single_primary, or else all exclusive tags except that of the check itself.
func primaryTags(i *catalog.Instance, ownTag string) []string {
	var single, exclusive []string
	for _, rule := range i.TagRules {
		switch {
		case rule.SinglePrimary:
			single = append(single, rule.Tag)
		case rule.Exclusive && rule.Tag != ownTag:
			exclusive = append(exclusive, rule.Tag)
		}
	}

	if len(single) > 0 {
		return single
	}
	return exclusive
}
