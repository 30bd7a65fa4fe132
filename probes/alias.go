package probes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
)

// aliasRetry is the delay before an alias check repeats a report that failed.
const aliasRetry = time.Second

// aliasResult is the status of an alias's target.
type aliasResult struct {
	Result
	unconfirmed bool // the target is critical only by unconfirmed failures
}

// runAlias mirrors the status that another node or instance has in the catalog. It waits for changes of that node and
// does not poll.
func runAlias(ctx context.Context, c *check) {
	if current := c.runner.cfg.Current; current != nil {
		select {
		case <-ctx.Done():
			return
		case <-current:
		}
	}
	node := cmp.Or(c.def.AliasNode, c.runner.cfg.Node)
	var reported *aliasResult // the last result that was reported; nil: report again
	for {
		start := time.Now()
		snap := c.runner.cfg.State.Snapshot()
		changed, rules := snap.NodeIndex(node).Changed, snap.ACLChanged()
		var res aliasResult
		res.Result = c.recoverPanic(func() Result {
			res = c.resolveAlias(snap, node)
			return res.Result
		})
		var retry <-chan time.Time
		if reported == nil || *reported != res {
			c.recordMetrics(res.Result, time.Since(start))
			reported = &res
			if !c.setStatus(res, time.Now()) {
				reported, retry = nil, time.After(aliasRetry)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-rules:
		case <-c.resend:
			reported = nil
		case <-retry:
		}
	}
}

// resolveAlias returns the target's status regardless of the check's token, so that a missing permission does not take a
// service out of DNS. The output describes the target only if the token may read it.
func (c *check) resolveAlias(snap *state.Snapshot, node string) aliasResult {
	cfg := &c.runner.cfg
	res := aliasTargetResult(snap, node, cfg.Node, &c.def)
	if cfg.Visible == nil {
		return res
	}
	visible := cfg.Visible(snap, c.def.ID)
	if aliasTargetResult(visible, node, cfg.Node, &c.def); visible.Omitted() {
		res.Output = fmt.Sprintf("the target is %s; for details, the token of this check needs node:read and service:read on it", res.Status)
	}
	return res
}

// aliasTargetResult returns the worst status among the checks of node and, if the alias names one, of its instance.
// self is the node of the alias. The alias ignores itself and the node-level aliases of the target, because two aliases
// could otherwise keep each other critical forever. It also ignores holds, which must take out only what they select, and
// end no session.
func aliasTargetResult(s *state.Snapshot, node, self string, def *catalog.CheckDefinition) aliasResult {
	if s.Node(node) == nil {
		return aliasResult{Result: Result{Status: catalog.Critical, Output: fmt.Sprintf("there is no node %q", node)}}
	}
	checks := slices.DeleteFunc(s.ChecksOfInstance(node, ""), func(k *catalog.Check) bool {
		return k.Type == string(catalog.KindAlias)
	})
	if id := def.AliasService; id != "" {
		if s.Instance(node, id) == nil {
			return aliasResult{Result: Result{Status: catalog.Critical, Output: fmt.Sprintf("node %q has no service with id %q", node, id)}}
		}
		ofHold := func(k *catalog.Check) bool { return k.Origin() == catalog.FromHold }
		checks = append(checks, slices.DeleteFunc(s.ChecksOfInstance(node, id), ofHold)...)
	}
	if catalog.EqualFold(node, self) {
		checks = slices.DeleteFunc(checks, func(k *catalog.Check) bool { return k.ID == def.ID })
	}
	for _, bad := range []catalog.Status{catalog.Critical, catalog.Warning} {
		for _, k := range checks {
			if k.Status == bad {
				return aliasResult{
					Result:      Result{Status: bad, Output: fmt.Sprintf("check %q of the target is %s: %s", k.Name, bad, k.Output)},
					unconfirmed: bad == catalog.Critical && !slices.ContainsFunc(checks, health.Confirmed),
				}
			}
		}
	}
	if len(checks) == 0 {
		return aliasResult{Result: Result{Status: catalog.Passing, Output: "the target has no checks"}}
	}
	return aliasResult{Result: Result{Status: catalog.Passing, Output: fmt.Sprintf("all %d checks of the target pass", len(checks))}}
}
