package dns

// This file updates a response after a few of its instances have changed. That is much cheaper than a rebuild.

import (
	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/state"
	"muster/dns/balance"
	"muster/dns/internal/answers"
	"muster/dns/resolve"
)

// minPatched is the number of instances from which a patch is cheaper than a rebuild.
const minPatched = 24

// maxPatched is the number of changed instances up to which a response is patched and not rebuilt.
const maxPatched = 64

// patchable reports whether an answer has one record per instance, or no records, and no limit other than the message
// size.
func (c *Cache) patchable(q *answers.Query, a *resolve.Answer, deps *resolve.Dependencies) bool {
	switch {
	case deps.Sample == nil, deps.Coupled, !deps.OnlyWatches(), c.set.cfg.ARecordLimit > 0, c.limited():
		return false
	case q.Qtype != dns.TypeA && q.Qtype != dns.TypeAAAA && q.Qtype != dns.TypeSRV:
		return false
	case len(deps.Draws) == 0:
		return len(a.Answer) == 0
	}
	return len(deps.Draws) == 1
}

// renew returns a variant of the response to the current query. It patches the outdated one if it can. That may be nil,
// and must have been built from the current inputs.
func (c *Cache) renew(outdated *answers.Response, v variant) *answers.Response {
	resp := c.patch(outdated)
	if resp == nil {
		return c.compile(v)
	}

	if c.h.large.patched != nil {
		c.h.large.patched(resp, c.compile(v))
	}
	return resp
}

// patch updates a response after a few instances have changed. It returns nil if the response must be rebuilt.
//
// The resolver sees only the changed instances and one unchanged instance, the witness. If the witness's record or the
// fixed part of the response differs, the change affects more than single instances.
func (c *Cache) patch(old *answers.Response) *answers.Response {
	if old == nil || old.Patch.Service == "" {
		return nil
	}

	// The list of changed instances covers commits, and not the exclusions of the overlay.
	snap := c.view.Snapshot
	if !old.Patch.Generation.SameState(c.generation) || snap.Version() < old.Patch.Version {
		return nil
	}

	names, ok := snap.ChangedInstances(old.Patch.Service, old.Patch.Version, maxPatched)
	if !ok {
		return nil
	}
	var instances []*catalog.Instance
	include := func(n state.RowRef) bool {
		i := snap.Instance(n.Node, n.ServiceID)
		if i == nil || !catalog.EqualFold(i.Name, old.Patch.Service) {
			return false
		}
		instances = append(instances, i)
		return true
	}
	changed := make(map[uint64]bool, len(names))
	for _, n := range names {
		changed[balance.Position(n.Node, n.ServiceID)] = true
		include(n)
	}
	witness := uint64(0)
	for _, n := range old.Patch.Sample {
		if at := balance.Position(n.Node, n.ServiceID); witness == 0 && !changed[at] && include(n) {
			witness = at
		}
	}
	if witness == 0 {
		return nil
	}
	part := c.compileSubset(0, resolve.Subset{Service: old.Patch.Service, Entries: snap.EntriesOf(instances)})
	return old.Merge(part, changed, witness)
}
