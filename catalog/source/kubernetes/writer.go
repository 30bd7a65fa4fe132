package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/parallel"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// writer makes the catalog's rows equal to the wanted ones. Apart from its first pass, it compares only the instances
// that have changed on either side. It is not safe for concurrent use.
type writer struct {
	cluster string
	room    func(*state.Snapshot) error
	log     *slog.Logger

	wanted map[serviceKey]service
	count  int // of wanted instances
	guard  *catalog.Guard
	silent nodeNames

	active  bool            // the fields below are up to date
	version uint64          // of the catalog at the last pass
	pending map[string]bool // IDs of the instances to compare

	failed  []string               // IDs to compare again at retryAt
	refused map[serviceKey]Refusal // those of their Services that the catalog refuses
	outage  error                  // why one of the others has failed
	retryAt time.Time
	backoff wait.Backoff
}

// concurrentServices is how many Services are written at the same time. Raft commits their transactions together.
const concurrentServices = 64

// want replaces the wanted instances of a Service.
func (w *writer) want(key serviceKey, now service) {
	old := w.wanted[key]
	if len(now.targets)+len(now.problems) == 0 {
		delete(w.wanted, key)
	} else {
		w.wanted[key] = now
	}
	w.count += len(now.targets) - len(old.targets)
	for _, p := range now.problems {
		if !slices.Contains(old.problems, p) {
			w.log.Warn("a Service is not copied in full", "service", key, "problem", p)
		}
	}
	if !w.active {
		return
	}
	sameTemplate := old.template.equal(&now.template)
	for name, t := range now.targets {
		if was, existed := old.targets[name]; !existed || !sameTemplate || !was.equal(t) {
			w.pending[key.instanceID(name)] = true
		}
	}
	for name := range old.targets {
		if _, exists := now.targets[name]; !exists {
			w.pending[key.instanceID(name)] = true
		}
	}
}

// setGuard sets the guard of the instances. After a change, the next pass compares everything.
func (w *writer) setGuard(g *catalog.Guard) {
	if !w.guard.Equal(g) {
		w.guard, w.active = g, false
	}
}

// setSilent sets the nodes whose instances are late. They do not pass through the cache, whose changes wait for the API
// server, because the API server may have died with the node.
func (w *writer) setSilent(now nodeNames) {
	before := w.silent
	w.silent = now
	if !w.active || slices.Equal(before, now) {
		return
	}

	for key, s := range w.wanted {
		for name, t := range s.targets {
			if before.has(t.node) != now.has(t.node) {
				w.pending[key.instanceID(name)] = true
			}
		}
	}
}

// pause ends the tracking of changes. The next pass compares everything.
func (w *writer) pause() {
	w.active, w.pending, w.failed, w.outage = false, nil, nil, nil
	clear(w.refused)
}

// failure returns an error as long as any instance waits for a retry.
func (w *writer) failure() error {
	if w.outage != nil || len(w.refused) == 0 {
		return w.outage
	}
	return errors.New(w.refusals().String())
}

// due returns the IDs of the instances that may differ from a catalog.
func (w *writer) due(snap *state.Snapshot) map[string]bool {
	node := nodeName(w.cluster)
	drifted, known := snap.ChangedOn(node, w.version)
	ids, all := w.pending, !w.active || !known && snap.Version() != w.version
	w.active, w.version, w.pending = true, snap.Version(), map[string]bool{}
	if all {
		ids, w.failed, w.outage = make(map[string]bool, w.count), nil, nil
		for key, s := range w.wanted {
			for name := range s.targets {
				ids[key.instanceID(name)] = true
			}
		}
		for _, i := range snap.InstancesOn(node) {
			ids[i.ID] = true
		}
	}
	if !time.Now().Before(w.retryAt) {
		drifted, w.failed, w.outage = append(drifted, w.failed...), nil, nil
	}
	for _, id := range drifted {
		ids[id] = true
	}
	return ids
}

// changes are the writes for one Service. Registrations come first, so that a replacement is in before the pod that it
// replaces is out. They have their own transactions, so that a refused one holds back no failure and no removal.
type changes struct {
	registrations, updates [][]command.TxnOp // each element belongs into one transaction
	// withdrawals remove the stored rows that differ. They need only write on the node, and run if the token may not
	// correct those rows. Otherwise DNS would keep dead pods.
	withdrawals [][]command.TxnOp
	ids         []string
	refused     error // why an instance was left out
}

// plan adds the operations that one instance needs.
func (w *writer) plan(snap *state.Snapshot, id string, to map[serviceKey]*changes) {
	key, _ := splitID(id)
	s, node := w.wanted[key], nodeName(w.cluster)
	want, check := s.rows(id, w.guard, w.silent)
	have := snap.Instance(node, id)
	var registration, update, removal []command.TxnOp
	if have != nil && catalog.EqualFold(have.Meta[metaCluster], w.cluster) {
		removal = []command.TxnOp{{Service: &command.TxnService{Verb: "delete", Instance: catalog.Instance{Node: node, ID: id}}}}
	}
	var refused error
	switch {
	case want == nil:
		update = removal
	case have == nil:
		if refused = cmp.Or(w.room(snap), requireRoom(snap, node, want, check)); refused == nil {
			registration = []command.TxnOp{setInstance(want), setCheck(check)}
		}
	default:
		if !want.SameAs(have) {
			if refused = requireRoom(snap, node, want, check); refused == nil {
				registration = []command.TxnOp{setInstance(want), setCheck(check)}
			}
		}
		if !hasResult(snap.Check(node, check.ID), check) {
			update = []command.TxnOp{setCheck(check)}
		}
	}
	if registration == nil && update == nil && refused == nil {
		return
	}
	c := cmp.Or(to[key], new(changes))
	to[key], c.ids, c.refused = c, append(c.ids, id), cmp.Or(c.refused, refused)
	if registration != nil {
		c.registrations = append(c.registrations, registration)
	}
	if update != nil {
		c.updates = append(c.updates, update)
	}
	if removal != nil {
		c.withdrawals = append(c.withdrawals, removal)
	}
}

// requireRoom returns an error if the servers would refuse an instance for its size. That keeps the retries out of raft.
func requireRoom(snap *state.Snapshot, node string, i *catalog.Instance, c *catalog.Check) error {
	return snap.RequireRoom(&command.Register{
		Node: catalog.Node{Name: node}, SkipNodeUpdate: true, Instance: i, Checks: []*catalog.Check{c},
	})
}

// hasResult reports whether a stored check, which may be nil, has the owner and the result of the wanted one.
func hasResult(stored, want *catalog.Check) bool {
	if stored == nil || stored.ServiceID != want.ServiceID {
		return false
	}
	return stored.Status == want.Status && stored.Condition == want.Condition && catalog.StoredAs(want.Output, stored.Output)
}

func setInstance(i *catalog.Instance) command.TxnOp {
	return command.TxnOp{Service: &command.TxnService{Verb: "set", Instance: *i}}
}

func setCheck(c *catalog.Check) command.TxnOp {
	return command.TxnOp{Check: &command.TxnCheck{Verb: "set", Check: *c}}
}

// commitFunc commits operations together.
type commitFunc func(context.Context, []command.TxnOp) error

// pass writes what differs.
func (w *writer) pass(ctx context.Context, snap *state.Snapshot, commit commitFunc) {
	plan := map[serviceKey]*changes{}
	for id := range w.due(snap) {
		w.plan(snap, id, plan)
	}
	keys := slices.Collect(maps.Keys(plan))
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	errs := parallel.Map(len(keys), concurrentServices, func(i int) error { return plan[keys[i]].write(ctx, abort, commit) })
	waiting := len(w.failed) > 0
	for i, err := range errs {
		if err == nil {
			continue
		}
		w.failed = append(w.failed, plan[keys[i]].ids...)
		if isRefusal(err) {
			w.noteRefusal(keys[i], err)
		} else {
			w.outage = fmt.Errorf("write the instances of %s: %w", keys[i], err)
		}
	}
	w.pruneRefusals()
	switch {
	case len(w.failed) == 0:
		w.backoff.Reset()
	case !waiting:
		w.retryAt = time.Now().Add(w.backoff.Next())
	default: // an instance that fails again and again must not fill the list
		slices.Sort(w.failed)
		w.failed = slices.Compact(w.failed)
	}
}

// write commits the changes, and returns the first error. An error that all other Services would get too aborts the pass.
func (c *changes) write(ctx context.Context, abort context.CancelCauseFunc, commit commitFunc) error {
	failure, denied := c.refused, false
	writeAll := func(list [][]command.TxnOp) {
		for part := range slices.Chunk(list, (command.MaxTxnOps-1)/2) { // one operation is the fence
			if ctx.Err() != nil {
				failure = context.Cause(ctx)
				return
			}
			err := commit(ctx, slices.Concat(part...))
			if state.IsRoomRefusal(err) && len(part) > 1 {
				err = fillRoom(ctx, part, commit)
			}
			if code := catalog.CodeOf(err); err != nil && (code == catalog.Unavailable || code == catalog.Conflict) {
				abort(err)
				failure = context.Cause(ctx)
				return
			}
			failure, denied = cmp.Or(failure, err), denied || err != nil && catalog.CodeOf(err) == catalog.Denied
		}
	}
	writeAll(c.registrations)
	writeAll(c.updates)
	if denied {
		writeAll(c.withdrawals)
	}
	return failure
}

// fillRoom commits instances one by one, until the first fails. If each of them fits the room of its Service alone, but
// not all of them together, they would otherwise be sent and refused together for ever.
func fillRoom(ctx context.Context, instances [][]command.TxnOp, commit commitFunc) error {
	for _, ops := range instances {
		if err := commit(ctx, ops); err != nil {
			return err
		}
	}
	return nil
}
