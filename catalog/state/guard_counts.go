package state

import (
	"muster/catalog"
	"muster/catalog/internal/btree"
	"muster/catalog/internal/packed"
)

// A brake compares the failed instances of a service with the healthy ones, each time that one of them fails or recovers.
// When a node with thousands of them fails, counting anew each time would take minutes. So an entry counts once, and its
// later writes adjust the counts.

// countFailures returns how many instances of a service failed recently.
func (t *tx) countFailures(service string) int {
	name := catalog.Fold(service)
	count, known := t.memo.failures[name]
	if known {
		return count
	}

	for transition := range t.transitions.rows(transitionsByService, transitionsOf(service)) {
		if transition.Failed {
			count++
		}
	}
	remember(&t.memo.failures, name, count)
	return count
}

// afterTransitionWrite adjusts the counts of failures.
func afterTransitionWrite(t *tx, old, now *catalog.HealthTransition) {
	t.adjustFailures(old, -1)
	t.adjustFailures(now, 1)
}

func (t *tx) adjustFailures(transition *catalog.HealthTransition, by int) {
	if transition == nil || !transition.Failed {
		return
	}

	name := catalog.Fold(transition.Service)
	if _, known := t.memo.failures[name]; known {
		t.memo.failures[name] += by
	}
}

// healthyCounts has the healthy instances that an entry has found so far, in the services that it has asked about.
type healthyCounts struct {
	services    map[string]*healthyCount // by folded name
	countedIn   map[RowRef]*healthyCount // for each healthy instance
	nodeHealthy map[string]bool          // by folded name; whether the node's own checks are healthy
}

// healthyCount is the count of one service. It includes every healthy instance up to last, and may include later ones.
type healthyCount struct {
	found int
	last  *instanceRow // nil before the first
}

// countHealthy counts the healthy instances of a service, and stops at limit. So a single failure in a large service reads
// only a few of its instances.
func (t *tx) countHealthy(service string, limit int) int {
	name := catalog.Fold(service)
	count := t.memo.healthy.services[name]
	if count == nil {
		count = new(healthyCount)
		remember(&t.memo.healthy.services, name, count)
	}

	for row := range t.instances.packed.rows(instancesByService, instancesOfAfter(service, count.last)) {
		if count.found >= limit {
			break
		}
		t.recount(row.Key(packed.InstanceNode), row.Key(packed.InstanceID), row)
		count.last = row
	}
	return min(count.found, max(limit, 0))
}

// instancesOfAfter selects the instances of a service that sort after one of them, or all if that is nil.
func instancesOfAfter(service string, last *instanceRow) btree.Span[instanceRow] {
	ofService := instancesOf(service)
	return func(row *instanceRow) int {
		order := ofService(row)
		if order == 0 && last != nil && byNodeAndID(row, last) <= 0 {
			return -1
		}
		return order
	}
}

// recount brings one instance's part in the counts up to date. row is nil if the instance does not exist.
func (t *tx) recount(node, id string, row *instanceRow) {
	counts := &t.memo.healthy
	at := placeOf(node, id)
	if count := counts.countedIn[at]; count != nil {
		count.found--
		delete(counts.countedIn, at)
	}
	if row == nil {
		return
	}

	count := counts.services[catalog.Fold(row.Key(packed.InstanceName))]
	if count == nil {
		return
	}

	if _, known := counts.nodeHealthy[at.Node]; !known {
		remember(&counts.nodeHealthy, at.Node, t.checksAreHealthy(node, ""))
	}
	if counts.nodeHealthy[at.Node] && t.checksAreHealthy(node, id) {
		count.found++
		remember(&counts.countedIn, at, count)
	}
}

func (t *tables) checksAreHealthy(node, owner string) bool {
	return catalog.Worst(t.decidingChecks(node, owner)).Healthy()
}

// recountAfterWrite adjusts the counts after an instance or one of its checks was written or removed. An empty ID stands
// for a check of the node.
func (t *tx) recountAfterWrite(node, id string) {
	counts := &t.memo.healthy
	if len(counts.services) == 0 {
		return
	}
	if id != "" {
		t.recount(node, id, t.instanceRow(node, id))
		return
	}

	name := catalog.Fold(node)
	wasHealthy, known := counts.nodeHealthy[name]
	if !known || wasHealthy == t.checksAreHealthy(node, "") {
		return
	}

	counts.nodeHealthy[name] = !wasHealthy
	for row := range t.instances.packed.rows(byID, instancesOn(node)) {
		t.recount(node, row.Key(packed.InstanceID), row)
	}
}
