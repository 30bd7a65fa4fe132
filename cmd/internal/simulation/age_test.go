package simulation

import (
	"fmt"
	"slices"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// These are above what the state keeps of each.
const (
	agedDeletions = 8400
	agedEvents    = 260
)

// age gives the cluster a past: more deleted keys and more events than it remembers.
func (c *cluster) age(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || c.homeAgent(s.At) == nil {
		return false
	}

	h.demand("PUT", "/v1/kv/app/config/colour", "blue")
	h.demand("PUT", "/v1/kv/app/config/old", "")
	h.demand("DELETE", "/v1/kv/app/config/old", "")

	const perTransaction = 120
	for range agedDeletions / perTransaction {
		c.deleteJobs(h, perTransaction)
	}
	for range agedEvents {
		h.demand("PUT", "/v1/event/fire/old", "")
	}
	return true
}

// deleteJobs writes new keys, and deletes them.
func (c *cluster) deleteJobs(h *host, count int) {
	var ops []object
	for range count {
		ops = append(ops, object{"KV": object{"Verb": "set", "Key": fmt.Sprint("app/jobs/", c.rng.Uint32())}})
	}
	ops = append(ops, object{"KV": object{"Verb": "delete-tree", "Key": "app/jobs/"}})
	h.demand("PUT", "/v1/txn", jsonOf(ops))
}

// churn deletes keys and fires an event for each service. Nobody else may notice.
func (c *cluster) churn(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || c.homeAgent(s.At) == nil {
		return false
	}

	quiet := map[string]uint64{}
	for _, path := range []string{"/v1/kv/app/config/?recurse", "/v1/kv/app/config/old", "/v1/event/list?name=rare"} {
		quiet[path] = h.versionOf(c.running, path).index
	}

	c.deleteJobs(h, 120)
	var fired []string
	for _, service := range plan.Services {
		event := parsed[api.Event](h.demand("PUT", "/v1/event/fire/deploy?service="+service, ""))
		fired = append(fired, event.ID)
	}
	c.observe(model.ChangeTime)

	for path, before := range quiet {
		now := h.versionOf(c.running, withParameter(path, fmt.Sprint("wait=10ms&index=", before)))
		if now.index != before || before == 0 {
			broken("quiet watchers stay quiet", "%s at %s has the index %d after %d: %v", path, h.Label, now.index, before, now.reply)
		}
	}

	for _, other := range c.hosts {
		if c.calmAgent(other.Label) != nil && c.homeAgent(other.Label) != nil {
			other.checkEvents(fired)
		}
	}
	return true
}

// checkEvents notes which of the new events the agent leaves out. It must never list those, whatever it runs later.
func (h *host) checkEvents(fired []string) {
	leftOut := slices.Clone(fired)
	for _, event := range parsed[[]api.Event](h.demand("GET", "/v1/event/list?name=deploy", "")) {
		if slices.Contains(h.foreignEvents, event.ID) {
			broken("an agent decides once on an event", "%s now lists an old one for %s", h.Label, event.ServiceFilter)
		}
		leftOut = slices.DeleteFunc(leftOut, func(id string) bool { return id == event.ID })
	}

	h.foreignEvents = append(h.foreignEvents, leftOut...)
}
