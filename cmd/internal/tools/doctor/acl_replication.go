package doctor

import (
	"cmp"
	"context"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
)

// maxReplicationLag is how old the copies of tokens may be without a failure. It covers an election in the primary.
const maxReplicationLag = 10 * time.Second

// checkReplication reports nothing in a datacenter that copies no tokens.
func checkReplication(ctx context.Context, c *agentInfo) []Finding {
	if !c.stats().Has(stats.ACLGroup) || c.stats().Text(stats.LeaderAddr) == "" { // other checks report these
		return nil
	}
	status, err := c.Agent.ACLReplication(ctx, client.Query{})
	if err != nil {
		return warn("run doctor on the leader", "the leader does not say whether it copies tokens: %v", err)
	}
	return evaluateReplication(status)
}

func evaluateReplication(r api.ACLReplication) []Finding {
	lag, why := r.Lag.Round(time.Millisecond), cmp.Or(r.LastErrorMessage, "no answer yet")
	switch {
	case !r.Enabled:
		return nil
	case r.Lag > maxReplicationLag:
		return fail("they keep working, but revocations do not arrive. See MusterTokenCopiesBehind in the runbook",
			"the copies of the tokens of %s are %v behind: %s", r.SourceDatacenter, lag, why)
	case !r.Running:
		return warn("if this lasts, see MusterTokenCopiesBehind in the runbook", "the copies of the tokens of %s are %v behind: %s", r.SourceDatacenter, lag, why)
	case r.Skipped > 0:
		return warn("`muster acl replication -dry-run -primary "+r.SourceDatacenter+"` lists them",
			"%d tokens, policies or roles of %s collide with own ones, and are not copied", r.Skipped, r.SourceDatacenter)
	}
	return ok("tokens, policies and roles are copied from %s, with a lag of %v", r.SourceDatacenter, lag)
}
