package aclcopy

import (
	"time"

	"muster/catalog/api"
)

// progress is what this leader knows about the copies from one primary.
type progress struct {
	primary          string
	began            time.Time
	success, failure time.Time
	reason           string    // of the last failure
	failing          bool      // that failure came after the last success
	warned           time.Time // zero if no failure has been logged since the last success
	skipped          int
	leader           string    // host:port of the primary's leader
	heard            time.Time // its last message; zero if it has failed to answer since
}

const (
	// quietLag is how long failures are not logged. It covers an election in the primary.
	quietLag = 5 * time.Second
	// warnInterval is the time between two warnings.
	warnInterval = time.Minute
)

func (p *progress) lag() time.Duration {
	if p.success.IsZero() {
		return time.Since(p.began)
	}
	return time.Since(p.success)
}

func (c *Copier) update(change func(*progress)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.progress)
}

// succeeded records that the copies equal the rows that the primary had at a time.
func (c *Copier) succeeded(at time.Time, skipped int) {
	c.update(func(p *progress) {
		if !p.warned.IsZero() {
			c.Logger.Info("the copies of tokens, policies and roles are current again", "primary", p.primary)
		}
		if skipped > p.skipped {
			c.Logger.Warn("rows of the primary datacenter are not copied, because they collide with own ones", "rows", skipped,
				"remedy", "muster acl replication -dry-run -primary "+p.primary)
		}
		p.success, p.skipped, p.failing, p.warned = at, skipped, p.failure.After(at), time.Time{}
	})
}

func (c *Copier) failed(err error) {
	c.update(func(p *progress) {
		p.failure, p.reason, p.failing = time.Now(), err.Error(), true
		if p.lag() >= quietLag && time.Since(p.warned) >= warnInterval {
			p.warned = p.failure
			c.Logger.Warn("cannot copy tokens, policies and roles; the copies keep working", "primary", p.primary, "error", err)
		}
	})
}

// Status returns the state of the copies. Only the leader knows more than the primary's name and index.
func (c *Copier) Status() api.ACLReplication {
	source := c.Snapshot().ACLSource()
	primary := source.PrimaryOf(c.Datacenter)
	if primary == "" {
		return api.ACLReplication{}
	}
	out := api.ACLReplication{
		Enabled: true, SourceDatacenter: primary, ReplicationType: "tokens",
		ReplicatedIndex: source.Index, ReplicatedRoleIndex: source.Index, ReplicatedTokenIndex: source.Index,
	}
	c.update(func(p *progress) {
		if p.primary == primary {
			out.Running, out.Lag, out.Skipped = !p.failing && !p.success.IsZero(), p.lag(), p.skipped
			out.LastSuccess, out.LastError, out.LastErrorMessage = p.success.UTC(), p.failure.UTC(), p.reason
		}
	})
	return out
}
