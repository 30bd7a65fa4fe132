package timeline

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// Query selects events. An event must match all fields that are set.
type Query struct {
	Service, Node string
	Key           *string   // a prefix
	Since, Until  time.Time // zero: no bound
	Limit         int
}

// Reader is the caller of a query. Without an authorizer it reads everything.
type Reader struct {
	acl.Caller
	KeyListPolicy bool // the names of keys need the level list, as with acl.enable_key_list_policy
	Filtered      bool // set if something was withheld

	hostTokens map[string]string // the description of each enrolled host, by the accessor of its token
}

// learnHosts notes which tokens belong to enrolled hosts. The hosts' rows say that. A token's description does not: anybody
// who creates a token can write "enrolled host db1" there, and an operator can add private notes to that of a host.
func (r *Reader) learnHosts(snap *state.Snapshot) {
	r.hostTokens = map[string]string{}
	for _, h := range snap.Hosts() {
		r.hostTokens[h.Token] = h.Description()
	}
}

func (r *Reader) may(level acl.Level, resource acl.Resource, name string) bool {
	return r.Authorizer == nil || r.Decide(resource, name).Allows(level)
}

// mayTouch reports whether the reader has an access level on the subject of an event.
func (r *Reader) mayTouch(level acl.Level, e *api.HistoryEvent) bool {
	if e.Action == api.ActionGap && e.Service+e.Node+e.Name == "" {
		return true // it names nothing
	}
	onNode := e.Node == "" || r.may(acl.Read, acl.Node, e.Node)
	switch e.Kind {
	case api.HistoryCluster, api.HistoryLeader:
		return onNode
	case api.HistoryInstance, api.HistoryService, api.HistoryBrake:
		return onNode && r.may(level, acl.Service, e.Service)
	case api.HistoryHold:
		selection := catalog.Selection{Node: e.Node, Service: e.Service}
		return r.Authorizer == nil || selection.Require(r.Caller, level) == nil || level == acl.Read && r.may(level, acl.Operator, "")
	case api.HistoryNode:
		return r.may(level, acl.Node, e.Node)
	case api.HistoryKey:
		if r.KeyListPolicy {
			level = max(level, acl.List)
		}
		return r.may(level, acl.Key, e.Name) || e.Prefix && r.AllowsAnyBelow(acl.Key, level, e.Name)
	case api.HistoryToken, api.HistoryPolicy, api.HistoryRole, api.HistoryMethod, api.HistoryRule, api.HistoryEnrolment:
		return r.may(level, acl.ACL, "")
	case api.HistoryQuery:
		return e.Name != "" && r.may(level, acl.Query, e.Name) || r.may(acl.Write, acl.ACL, "")
	case api.HistoryRecord, api.HistorySetting:
		return r.may(level, acl.Operator, "")
	}
	return r.may(acl.Write, acl.ACL, "") // a kind of a later release
}

// admit reports whether the reader may see an event, and removes what it may not see of it. Who made a change is shown
// to those who may make it too, and to operators.
func (r *Reader) admit(e *api.HistoryEvent) bool {
	if !r.mayTouch(acl.Read, e) {
		r.Filtered = true
		return false
	}
	if e.By != nil && !r.may(acl.Read, acl.ACL, "") {
		e.By.Token = r.hostTokens[e.By.Accessor] // any other description may be private

		if !r.mayTouch(acl.Write, e) && !r.may(acl.Read, acl.Operator, "") {
			e.By = nil
			r.Filtered = true
		}
	}

	// The stored Detail does not name the check, because the key's readers may not know it.
	switch c := e.EndedBy; {
	case c == nil:
	case !r.may(acl.Read, acl.Node, c.Node) || c.Service != "" && !r.may(acl.Read, acl.Service, c.Service):
		e.EndedBy, r.Filtered = nil, true
	case c.Removed:
		e.Detail += fmt.Sprintf(": check %q on %s was deregistered", c.CheckID, c.Node)
	default:
		e.Detail += fmt.Sprintf(": check %q on %s is critical", c.CheckID, c.Node)
	}
	if e.Prefix && r.Authorizer != nil && !r.DecideBelow(acl.Key, e.Name).Allows(acl.Read) {
		e.Count = 0 // it includes keys that are hidden
	}
	return true
}

// concerns reports whether a line is about a service, given as its group, or is a gap in all services.
func (l *line) concerns(group string) bool {
	ofServices := l.is(api.HistoryInstance) || l.is(api.HistoryService) || l.is(api.HistoryBrake)
	return ofServices && (len(l.scope[1]) == 0 || string(l.scope[1]) == group)
}

// mayMatch is the part of the selection that needs no decoding.
func (q *Query) mayMatch(l *line, group string) bool {
	switch {
	case l.is(api.HistoryCluster):
		return true
	case q.Key != nil:
		return l.is(api.HistoryKey)
	case q.Service != "":
		return l.concerns(group) || l.is(api.HistoryHold) && string(l.scope[1]) == group
	}
	return q.Node == "" || l.is(api.HistoryInstance) || l.is(api.HistoryNode) || l.is(api.HistoryHold) || l.is(api.HistoryLeader)
}

// matches is the rest of the selection.
func (q *Query) matches(e *api.HistoryEvent) bool {
	switch {
	case e.Kind == api.HistoryCluster:
		return true
	case q.Key != nil:
		return strings.HasPrefix(e.Name, *q.Key) || e.Prefix && strings.HasPrefix(*q.Key, e.Name)
	}
	return q.Node == "" || catalog.EqualFold(e.Node, q.Node) || e.Action == api.ActionGap && e.Node == ""
}

// extent returns the times between which the timeline is kept. The caller holds fileMu.
func (t *Timeline) extent() (begins, ends time.Time) {
	now := time.Now().UTC()
	at := t.flush()
	begins = wait.Later(cmp.Or(at.Begins, now), now.Add(-t.cfg.MaxAge))
	return begins.Truncate(time.Millisecond), wait.Later(begins, now.Add(-t.cfg.Age())).Truncate(time.Millisecond)
}

// Events returns the events that a query selects, oldest first. Beyond the limit, gap events replace the older events
// of the busiest subjects.
func (t *Timeline) Events(q Query, reader *Reader) (*api.History, error) {
	t.fileMu.Lock()
	defer t.fileMu.Unlock()
	defer t.noticeDamage()
	reader.learnHosts(t.cfg.Snapshot())
	h := &api.History{Server: t.cfg.Server, Events: []api.HistoryEvent{}}
	h.Begins, h.Ends = t.extent()
	since, group := wait.Later(q.Since, h.Begins), groupOf(q.Service)
	ends, err := t.outageEnds(&q, group)
	if err != nil {
		return nil, err
	}
	read := func(l *line) (e api.HistoryEvent, selected bool, err error) {
		early, late := l.time.Before(since), !q.Until.IsZero() && l.time.After(q.Until)
		// An outage counts from before the range, and a gap from after it.
		if !q.mayMatch(l, group) || early && !l.is(api.HistoryService) || late && !l.isGap() {
			return e, false, nil
		}
		if e, err = l.event(); err != nil || e.Kind == api.HistoryService && e.Action == api.ActionRecovered || late && e.From.After(q.Until) {
			return e, false, err
		}
		if e.Action == api.ActionOutage {
			e.Until = ends[outage{catalog.Fold(e.Service), e.Index}]
			early = early && !e.Until.After(since) && (q.Service == "" || !e.Until.IsZero())
		}
		return e, !early && q.matches(&e) && reader.admit(&e), nil
	}
	err = t.file.thin(thinning{budget: int64(q.Limit), why: "left out; a higher limit shows them", weigh: func(l *line) (int, error) {
		if _, selected, err := read(l); !selected {
			return 0, err
		}
		return 1, nil
	}}, func(l *line) error {
		e, selected, err := read(l)
		if selected {
			h.Events = append(h.Events, e)
		}
		return err
	})
	return h, err
}

// outage names an outage by its service and the index of its start.
type outage struct {
	service string
	index   uint64
}

// outageEnds returns when the outages ended that a query may select.
func (t *Timeline) outageEnds(q *Query, group string) (map[outage]time.Time, error) {
	ends, open := map[outage]time.Time{}, map[string]uint64{}
	return ends, t.file.scan(func(l *line) error {
		if !l.is(api.HistoryService) || !q.mayMatch(l, group) {
			return nil
		}
		e, err := l.event()
		service := catalog.Fold(e.Service)
		if start, is := open[service]; is {
			ends[outage{service, start}] = e.Time
			delete(open, service)
		}
		if e.Action == api.ActionOutage {
			open[service] = e.Index
		}
		return err
	})
}
