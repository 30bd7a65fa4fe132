package timeline

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/health"
	"muster/catalog/state"
)

// changes derives the events of everything but health. They hold names, and never a secret or a key's value.
func (d *deriver) changes(w *state.Writes) {
	d.keys(w.Keys, d.endedSessions(w))
	if w.ACL.Old != w.ACL.New {
		d.acl(w.ACL.Old, w.ACL.New)
	}
	for _, m := range w.AuthMethods {
		detail := ""
		if m.Old != nil && m.New != nil && m.Old.Keys != m.New.Keys {
			detail = "the issuer's keys have changed"
		}
		d.change(api.HistoryMethod, actionOf(m), rowOf(m).Method.Name, detail)
	}
	for _, r := range w.BindingRules {
		rule := rowOf(r)
		detail := fmt.Sprintf("%s binds the %s %s", rule.AuthMethod, rule.BindType, rule.BindName)
		d.change(api.HistoryRule, actionOf(r), rule.ID, detail)
	}
	d.records(w.Records)
	for _, q := range w.Queries {
		// The ID of a query is a secret.
		d.change(api.HistoryQuery, actionOf(q), rowOf(q).Name, "for the service "+rowOf(q).Service.Service)
	}
	for _, k := range w.TSIGKeys {
		d.change(api.HistorySetting, actionOf(k), "DNS key "+rowOf(k).Name, "")
	}
	for _, i := range w.Invitations {
		switch row := rowOf(i); {
		case i.Old == nil:
			d.change(api.HistoryEnrolment, api.ActionCreated, "invitation "+row.ID, "for the role "+string(row.Role))
		case row.Revoked && !i.Old.Revoked:
			d.change(api.HistoryEnrolment, api.ActionChanged, "invitation "+row.ID, "revoked")
		}
	}
	for _, h := range w.Hosts {
		detail := "enrolled as " + string(rowOf(h).Role)
		switch row := rowOf(h); {
		case h.Old != nil && h.Old.Lapsed && !row.Lapsed:
			detail = "revoked"
		case h.Old != nil && h.Old.Revoked: // the leader dates or deletes the row of a short-lived host
			continue
		case !row.Ended.IsZero():
			detail = "revoked: gone for " + row.RevokeAfter.String()
		case row.Revoked:
			detail = "revoked"
		}
		d.change(api.HistoryEnrolment, actionOf(h), "host "+rowOf(h).Node, detail)
	}
	if trust := w.Trust; wasWritten(trust) && trust.New != nil {
		if trust.Old == nil || trust.Old.Generation != trust.New.Generation {
			d.change(api.HistorySetting, actionOf(trust), "CA", "")
		}
		for _, link := range trust.New.Links {
			switch was := trust.Old.Link(link.Datacenter).Active(); {
			case !was && !link.Revoked:
				d.change(api.HistoryEnrolment, api.ActionCreated, "datacenter "+link.Datacenter, "linked")
			case was && link.Revoked:
				d.change(api.HistoryEnrolment, api.ActionChanged, "datacenter "+link.Datacenter, "revoked")
			}
		}
	}
	if keys := w.ZoneKeys; wasWritten(keys) {
		var states []string
		if keys.New != nil {
			for _, k := range keys.New.Keys {
				states = append(states, fmt.Sprintf("key %d is %s", k.Tag(), k.State))
			}
		}
		d.change(api.HistorySetting, actionOf(keys), "DNSSEC keys", strings.Join(states, ", "))
	}
	if wasWritten(w.Autopilot) {
		was := describeAutopilot(w.Autopilot.Old)
		edits := slices.DeleteFunc(describeAutopilot(w.Autopilot.New), func(setting string) bool { return slices.Contains(was, setting) })
		d.change(api.HistorySetting, api.ActionChanged, "autopilot", strings.Join(edits, ", "))
	}
	if wasWritten(w.Datacenters) {
		if was, is := describeDatacenters(w.Datacenters.Old), describeDatacenters(w.Datacenters.New); was != is {
			d.change(api.HistorySetting, api.ActionChanged, "datacenters", is)
		}
	}
}

func (d *deriver) change(kind api.HistoryKind, action api.HistoryAction, name, detail string) {
	d.add(api.HistoryEvent{Kind: kind, Action: action, Name: name, Detail: catalog.FirstLine(detail), By: d.by()})
}

// wasWritten reports whether the log entry wrote the row.
func wasWritten[T any](w state.Write[T]) bool { return w.Old != w.New }

// rowOf returns the new row, or the removed one.
func rowOf[T any](w state.Write[T]) *T {
	if w.New != nil {
		return w.New
	}
	return w.Old
}

func actionOf[T any](w state.Write[T]) api.HistoryAction {
	switch {
	case w.Old == nil:
		return api.ActionCreated
	case w.New == nil:
		return api.ActionDeleted
	}
	return api.ActionChanged
}

func describeAutopilot(a *catalog.Autopilot) []string {
	if a == nil {
		return nil
	}
	return []string{
		fmt.Sprint("cleanup_dead_servers ", a.CleanupDeadServers), fmt.Sprint("last_contact_threshold ", a.LastContactThreshold),
		fmt.Sprint("max_trailing_logs ", a.MaxTrailingLogs), fmt.Sprint("min_quorum ", a.MinQuorum), fmt.Sprint("server_stabilization_time ", a.ServerStabilizationTime),
	}
}

// describeDatacenters ignores the order of the list, which follows the round-trip times.
func describeDatacenters(list *catalog.Datacenters) string {
	list = cmp.Or(list, &catalog.Datacenters{})
	var names, stopped []string
	for _, dc := range list.Known {
		names = append(names, dc.Name)
	}
	slices.Sort(names)
	for _, s := range list.Stopped {
		stopped = append(stopped, fmt.Sprintf("no failover to %s: %q", s.Datacenter, s.Reason))
	}
	return join("others: "+cmp.Or(strings.Join(names, " "), "none"), join(stopped...))
}

// keys derives one event for each recursive delete, and one for each other write.
func (d *deriver) keys(writes []state.Write[catalog.Pair], ended map[string]*api.HistoryCheck) {
	var trees []string
	if slices.ContainsFunc(writes, func(w state.Write[catalog.Pair]) bool { return w.New == nil }) {
		trees = deletedTrees(d.command)
	}
	for len(writes) > 0 {
		w := writes[0]
		e := api.HistoryEvent{Time: d.time, Index: d.now.Index, Kind: api.HistoryKey, Action: actionOf(w), Name: rowOf(w).Key, By: d.by()}
		if i := slices.IndexFunc(trees, func(prefix string) bool { return deletes(w, prefix) }); i >= 0 {
			e.Name, e.Prefix, e.Detail = trees[i], true, "recursively"
			for len(writes) > 0 && deletes(writes[0], e.Name) {
				e.Count, writes = e.Count+1, writes[1:]
			}
			d.add(e)
			continue
		}
		writes = writes[1:]
		if held := w.Old != nil && w.Old.Session != ""; !held && rowOf(w).Session != "" {
			e.Action = api.ActionLocked
		} else if held && w.New != nil && w.New.Session == "" {
			e.Action = api.ActionUnlocked
		}
		if w.Old != nil {
			if check, is := ended[w.Old.Session]; is {
				e.Detail, e.EndedBy = "its session ended", check
			}
		}
		d.queue.addKey(e)
	}
}

func deletes(w state.Write[catalog.Pair], prefix string) bool {
	return w.New == nil && strings.HasPrefix(w.Old.Key, prefix)
}

// deletedTrees returns the prefixes that a command deletes recursively.
func deletedTrees(c command.Command) (prefixes []string) {
	for _, part := range command.Parts(c) {
		switch part := part.(type) {
		case *command.DeleteKey:
			if part.Tree {
				prefixes = append(prefixes, string(part.Key))
			}
		case *command.Txn:
			for _, op := range part.Ops {
				if op.KV != nil && op.KV.Verb == "delete-tree" {
					prefixes = append(prefixes, string(op.KV.Key))
				}
			}
		}
	}
	return prefixes
}

// endedSessions returns the sessions that an entry ended, by ID. Each has the check that ended it, or nil.
func (d *deriver) endedSessions(w *state.Writes) map[string]*api.HistoryCheck {
	if len(w.Sessions) == 0 {
		return nil
	}
	removed := map[ref]*catalog.Check{}
	for _, c := range w.Checks {
		if c.New == nil {
			removed[refTo(c.Old.Node, c.Old.ID)] = c.Old
		}
	}
	ended := map[string]*api.HistoryCheck{}
	for _, s := range w.Sessions {
		if s.New != nil {
			delete(ended, s.New.ID) // it has moved with its node
			continue
		}
		ended[s.Old.ID] = nil
		// A critical serfHealth ends sessions only after a grace period, so any other check comes first.
		seen := map[string]bool{} // a session may name a large check any number of times
		for _, id := range slices.Concat(s.Old.ServiceChecks, s.Old.NodeChecks) {
			if seen[id] {
				continue
			}
			seen[id] = true

			gone := removed[refTo(s.Old.Node, id)]
			if c := cmp.Or(gone, d.now.Check(s.Old.Node, id)); c != nil && (gone != nil || health.Confirmed(c) && health.NodeCondition(c) != health.Unsynced) {
				ended[s.Old.ID] = &api.HistoryCheck{Node: c.Node, CheckID: c.ID, Service: c.ServiceName, Removed: gone != nil}
				if id != catalog.SerfHealth {
					break
				}
			}
		}
	}
	return ended
}

// acl derives the events of tokens, policies and roles. A changed row is both removed and added.
func (d *deriver) acl(was, now acl.Tables) {
	var removed, added []aclChange
	now.Diff(was, func(r acl.Row) { removed = append(removed, describeACL(r, was)) }, func(r acl.Row) { added = append(added, describeACL(r, now)) })
	for _, c := range removed {
		if !slices.ContainsFunc(added, c.sameRow) {
			d.change(c.kind, api.ActionDeleted, c.name, c.detail)
		}
	}
	for _, c := range added {
		action := api.ActionCreated
		if _, builtIn := was.Token(c.id); builtIn || slices.ContainsFunc(removed, c.sameRow) {
			action = api.ActionChanged
		}
		d.change(c.kind, action, c.name, c.detail)
	}
}

type aclChange struct {
	kind             api.HistoryKind
	id, name, detail string
}

func (c aclChange) sameRow(o aclChange) bool { return c.kind == o.kind && c.id == o.id }

func describeACL(row acl.Row, in acl.Tables) aclChange {
	switch r := row.(type) {
	case *acl.Token:
		grants := describeGrants(&r.Grants, in)
		for _, link := range r.Roles {
			role, _ := in.Role(link.ID)
			grants = append(grants, "role "+cmp.Or(role.Name, link.ID))
		}
		if r.AuthMethod != "" {
			grants = slices.Insert(grants, 0, "for "+r.Holder())
		} else if r.Description != "" {
			grants = append(grants, fmt.Sprintf("described as %q", r.Description))
		}
		return aclChange{api.HistoryToken, r.AccessorID, r.AccessorID, strings.Join(grants, ", ")}
	case *acl.Role:
		return aclChange{api.HistoryRole, r.ID, r.Name, strings.Join(describeGrants(&r.Grants, in), ", ")}
	}
	p := row.(*acl.Policy)
	return aclChange{api.HistoryPolicy, p.ID, p.Name, ""}
}

func describeGrants(g *acl.Grants, in acl.Tables) (grants []string) {
	for _, link := range g.Policies {
		policy, _ := in.Policy(link.ID)
		grants = append(grants, "policy "+cmp.Or(policy.Name, link.ID))
	}
	for _, id := range g.ServiceIdentities {
		grants = append(grants, "service "+id.ServiceName)
	}
	for _, id := range g.NodeIdentities {
		grants = append(grants, "node "+id.NodeName)
	}
	for _, t := range g.TemplatedPolicies {
		grants = append(grants, "template "+t.TemplateName)
	}
	return grants
}

// records derives the events of dynamic DNS records. A write that only renews a record's lifetime is none.
func (d *deriver) records(writes []state.Write[dynamic.Record]) {
	if len(writes) == 0 {
		return
	}
	by := d.by()
	if update, is := command.Parts(d.command)[0].(*command.ChangeRecords); is {
		by = &api.HistoryAuthor{Key: update.Key}
	}
	for _, w := range writes {
		if w.Old != nil && w.New != nil && w.Old.TTL == w.New.TTL && bytes.Equal(w.Old.Data, w.New.Data) {
			continue
		}
		rtype, data := d.recordText(rowOf(w))
		e := api.HistoryEvent{
			Kind: api.HistoryRecord, Action: actionOf(w), Name: rowOf(w).Owner.String(),
			Detail: catalog.FirstLine(rtype + " " + data), By: by,
		}
		if by == nil && w.New == nil && w.Old.Lifetime > 0 {
			e.Detail = join(e.Detail, "its lifetime ended")
		}
		d.add(e)
	}
}
