package consul

import (
	"context"
	"encoding/json"
	"slices"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
)

// A busy Consul needs half a second or more to send a catalog of 10,000 instances, but the list of critical checks is
// short. So failures and recoveries are read separately and patched into the last full catalog.

// nodeCheck is a check with the name of its node.
type nodeCheck struct {
	Node string
	wireCheck
}

type checkKey struct{ node, id string }

// maxRecovered bounds how many nodes one patch queries for checks that are no longer critical.
const maxRecovered = 32

// watchCritical reads the critical checks whenever checks change. It does not report errors, because follow sees and
// reports the same ones.
func (c *consulSide) watchCritical(ctx context.Context) {
	for index := uint64(0); ctx.Err() == nil; {
		checks, at, err := c.checks(ctx, client.Read{Path: "/v1/health/state/", Name: "critical"}, index)
		if err != nil {
			if wait.Sleep(ctx, lastRetry) != nil {
				return
			}
			continue
		}
		for ctx.Err() == nil && !c.patch(ctx, checks, at) {
		}
		index = at
	}
}

func (c *consulSide) checks(ctx context.Context, read client.Read, index uint64) (out []nodeCheck, at uint64, err error) {
	body, at, err := c.api.Blocking(ctx, read, index)
	if err == nil && body != nil {
		err = json.Unmarshal(body, &out)
	}
	return out, at, err
}

// patch applies the checks that are critical at index at to the view. It returns false if a full read replaced the view
// meanwhile.
func (c *consulSide) patch(ctx context.Context, critical []nodeCheck, at uint64) (done bool) {
	c.mu.Lock()
	seen, round, index := c.seen, c.generation, c.index
	c.mu.Unlock()
	if !seen.known || at <= index {
		return true // the full read has the change, or will
	}
	now := make(map[checkKey]nodeCheck, len(critical))
	for _, k := range critical {
		now[checkKey{catalog.Fold(k.Node), k.CheckID}] = k
	}
	hosts, asked, changed := slices.Clone(seen.hosts), 0, false
	for n := range hosts {
		h := &hosts[n]
		node := catalog.Fold(h.Node.Name)
		recovered := slices.ContainsFunc(h.Checks, func(k *catalog.Check) bool {
			_, still := now[checkKey{node, k.ID}]
			return k.Status == catalog.Critical && !still
		})
		if recovered && asked < maxRecovered {
			asked++
			all, _, err := c.checks(ctx, client.Read{Path: "/v1/health/node/", Name: h.Node.Name}, 0)
			if err != nil {
				return true
			}
			for _, k := range all {
				now[checkKey{node, k.CheckID}] = k
			}
		}
		for i, k := range h.Checks {
			if is, found := now[checkKey{node, k.ID}]; found && is.Status != string(k.Status) {
				if &h.Checks[0] == &seen.hosts[n].Checks[0] {
					h.Checks = slices.Clone(h.Checks)
				}
				h.Checks[i], changed = is.check(h.Node.Name), true
			}
		}
	}
	if !changed {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.generation != round {
		return false
	}
	c.seen.hosts, c.index = hosts, at
	c.changed.Notify()
	return true
}
