package local

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"muster/catalog/command"
	"muster/catalog/health"
)

// Refusal is a registration that ACLs keep out of the catalog.
type Refusal struct {
	ServiceID string // empty for the node or one of its checks
	Service   string // the service name
	Reason    string // the server's error
}

// Refusals returns the registrations that ACLs currently deny, sorted. It is safe for concurrent use.
func (y *Syncer) Refusals() []Refusal {
	if list := y.published.Load(); list != nil {
		return *list
	}
	return nil
}

// refusalOf returns why ACLs keep a change of an instance's check out of the catalog, or "".
func (y *Syncer) refusalOf(serviceID, checkID string) string {
	for _, r := range y.Refusals() {
		if r.ServiceID == serviceID && !y.cfg.Store.CheckSynced(y.cfg.Snapshot(), checkID) {
			return r.Reason
		}
	}
	return ""
}

// refusedRows holds the rows that their own tokens cannot write. The syncer resends them until a write succeeds, so a
// refusal stays visible while the node's token keeps their status current.
type refusedRows map[rowKey]Refusal

func (r refusedRows) has(key rowKey) bool {
	_, has := r[key]
	return has
}

// keys returns the rows that a step writes.
func (s *step) keys() []rowKey {
	var keys []rowKey
	for id := range s.writes.instances {
		keys = append(keys, rowKey{instance: id})
	}
	for id := range s.writes.checks {
		keys = append(keys, rowKey{check: id})
	}
	if keys == nil {
		return []rowKey{{}}
	}
	return keys
}

// add records a denied step, and reports whether any of its rows is newly refused.
func (r refusedRows) add(s *step, err error) (added bool) {
	for _, key := range s.keys() {
		added = added || !r.has(key)
		r[key] = Refusal{ServiceID: s.service, Reason: err.Error()}
	}
	return added
}

// prune forgets the rows that neither the store nor the catalog has, and fills in service names.
func (r refusedRows) prune(want, have rows) {
	for key, refusal := range r {
		if i := cmp.Or(want.instances[refusal.ServiceID], have.instances[refusal.ServiceID]); i != nil {
			refusal.Service = i.Name
			r[key] = refusal
		}
		if key != (rowKey{}) && !want.has(key) && !have.has(key) {
			delete(r, key)
		}
	}
}

func (r rows) has(key rowKey) bool {
	return r.instances[key.instance] != nil || r.checks[key.check] != nil
}

// list returns one refusal for each service and reason.
func (r refusedRows) list() []Refusal {
	return slices.Compact(slices.SortedFunc(maps.Values(r), func(a, b Refusal) int {
		return cmp.Or(cmp.Compare(a.ServiceID, b.ServiceID), cmp.Compare(a.Reason, b.Reason))
	}))
}

// withToken returns s with one more token to try if the earlier ones are denied.
func (s step) withToken(secret string) step {
	switch {
	case s.secret == secret:
	case s.fallback != nil:
		s.fallback = []step{s.fallback[0].withToken(secret)}
	default:
		other := s
		other.secret, other.isFallback = secret, true
		s.fallback = []step{other}
	}
	return s
}

// healthFallback returns the steps that the node's token writes when a registration is refused: the results of the
// checks that the catalog has. If a failing check is missing from the catalog, the instance is removed, because nothing
// else takes it out of DNS.
func (d *planner) healthFallback(key registrationKey, r *command.Register) []step {
	var steps []step
	for _, want := range r.Checks {
		have := d.have.checks[want.ID]
		switch {
		case want.IsMaintenance():
		case have == nil:
			failed := health.Confirmed(want) && !d.seen[want.ID].IsZero()
			// If the service has a different token, the syncer would only register the instance again.
			if failed && d.have.instances[key.service] != nil && key.secret == d.secrets.service(key.service) {
				s := d.removeInstance(key.service)
				s.isFallback = true
				return []step{s}
			}
		case have.ServiceID != want.ServiceID:
		case !sameStatus(want, have) || d.sendOutputs && want.Output != have.Output || d.mustRewrite(want.ID):
			row := *have
			row.Status, row.Condition, row.Output = want.Status, want.Condition, want.Output
			s := d.statusStep(&row)
			s.secret, s.isFallback = d.secrets.service(""), true
			steps = append(steps, s)
		}
	}
	return steps
}

// deniedPause is the delay before a write that ACLs denied is retried. A change of tokens or policies ends it early.
const deniedPause = 15 * time.Second

// deniedWrites remembers writes that ACLs denied, so that they neither block other writes nor load the servers.
type deniedWrites struct {
	until     map[[sha256.Size]byte]time.Time // retry time, by hash of command and token
	aclIndex  uint64                          // ACL index at the last denial
	nodeIndex uint64                          // when the node was created
}

// noteNode ends all backoffs if the node is new. A service's token may not create the node, so its writes are denied
// while the node is missing. An agent that has left does not know that until its saved copy is updated.
func (d *deniedWrites) noteNode(createIndex uint64) {
	if createIndex != d.nodeIndex {
		d.until, d.nodeIndex = nil, createIndex
	}
}

// due returns the steps to try now. A step that is backing off is replaced by its fallback. A new ACL index ends all
// backoffs.
func (d *deniedWrites) due(steps []step, aclIndex uint64, now time.Time) []step {
	if len(d.until) == 0 {
		return steps
	}
	if aclIndex != d.aclIndex {
		d.until = nil
		return steps
	}
	var out []step
	for _, s := range steps {
		if now.Before(d.until[hashStep(&s)]) {
			out = append(out, d.due(s.fallback, aclIndex, now)...)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// add starts the backoff of a denied step.
func (d *deniedWrites) add(s *step, aclIndex uint64, now time.Time) {
	if d.until == nil {
		d.until = map[[sha256.Size]byte]time.Time{}
	}
	for hash, until := range d.until {
		if now.Sub(until) > deniedPause { // it was not retried, so it is obsolete
			delete(d.until, hash)
		}
	}
	d.aclIndex = aclIndex
	d.until[hashStep(s)] = now.Add(deniedPause)
}

// hashStep identifies a command together with its token.
func hashStep(s *step) [sha256.Size]byte {
	body, err := command.Encode(s.command)
	if err != nil {
		return [sha256.Size]byte{} // such a command cannot be sent either
	}
	return sha256.Sum256(append(body, s.secret...))
}
