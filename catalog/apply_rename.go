package catalog

import "slices"

// renameNode moves a node's rows and sessions to the new name and removes the old node. A renamed host therefore stays
// in the answers, like a restarted one. Before level 1 the rows are deleted, and the node's agent registers them again.
func (t *tx) renameNode(old, now *Node) {
	var rows []*Register
	if t.level >= 1 {
		rows = t.registrations(old.Name, now)
		t.moveSessions(old.Name, now.Name)
	}
	t.removeNode(old)
	t.feed = append(t.feed, &Deregister{Node: old.Name}) // readers of the change log cannot derive the old name
	for _, r := range rows {
		_, _ = t.run(r) // cannot fail: the state has accepted these rows before
	}
}

// registrations returns commands that register a node's instances and checks on another node.
func (t *tx) registrations(name string, on *Node) []*Register {
	all := []*Register{{Node: *on, Checks: slices.Collect(t.checks.rows(checksByOwner, checksOf(name, "")))}}
	for i := range t.instances.rows(byID, instancesOn(name)) {
		all = append(all, &Register{Node: *on, Instance: i, Checks: slices.Collect(t.checks.rows(checksByOwner, checksOf(name, i.ID)))})
	}
	return all
}

func (t *tx) moveSessions(from, to string) {
	for _, s := range slices.Collect(t.sessions.rows(sessionsByNode, sessionsOn(from))) {
		moved := *s
		moved.Node, moved.ModifyIndex = to, t.index
		put(t, &t.sessions, &moved)
		t.touch(resSessions, resSession(s.ID), resSessionsOn(to))
		t.dropResource(resSessionsOn(from), resSessionGone)
	}
}
