package local

import (
	"cmp"
	"slices"

	"muster/catalog"
	"muster/catalog/command"
)

// A check with a token of its own is registered in a command of its own, after its instance. An instance without that
// check looks healthy. So DNS would answer with it until the second command is committed, and for ever if ACLs deny that.
//
// Therefore the owner's token writes a stand-in: a row with the check's ID and result, and with nothing that needs a
// permission beyond the owner's health. The check's own token then replaces it. If that token is denied, the stand-in
// stays, and the node's token keeps its result current, as for any check that outlives its token.
//
// Leaving the instance out instead would not end by itself. The check's token may write only to an instance that exists,
// so the syncer would never see it become valid.

// standInNotes also makes a stand-in differ from its check, so the syncer keeps trying the check's own token.
const standInNotes = "The servers have not accepted this check's own token, so only its result is registered."

// standIn returns the row that holds a check's place. It has no definition, which would make other agents probe.
func standIn(c *catalog.Check) *catalog.Check {
	row := *c
	row.Notes = standInNotes
	row.Definition = nil
	return &row
}

// hasOwnToken reports whether a check is written with another token than its owner.
func (d *planner) hasOwnToken(c *catalog.Check) bool {
	return d.secrets.check(c) != d.secrets.service(c.ServiceID)
}

// standIns returns, by service ID, the stand-ins that must come with an instance's row.
func (d *planner) standIns() map[string][]*catalog.Check {
	out := map[string][]*catalog.Check{}
	for _, c := range d.want.checks {
		if d.hasOwnToken(c) && d.needsStandIn(c) {
			out[c.ServiceID] = append(out[c.ServiceID], standIn(c))
		}
	}

	for _, checks := range out {
		slices.SortFunc(checks, func(a, b *catalog.Check) int { return cmp.Compare(a.ID, b.ID) })
	}
	return out
}

// needsStandIn reports whether the copy lacks a check, or shows one that may be gone already.
//
// A mere doubt is not enough if the servers may have the check with its observers. A stand-in would drop their results.
// The check would then start as critical again, which takes a healthy instance out and ends the sessions that need it.
func (d *planner) needsStandIn(c *catalog.Check) bool {
	instance, written := d.unconfirmed.instances[c.ServiceID]
	removed := written && instance == nil // with its checks
	if removed || d.isKeptOut(c.ServiceID) {
		return true
	}

	have := d.have.checks[c.ID]
	if last := cmp.Or(d.unconfirmed.checks[c.ID], have); last != nil && last.Definition != nil {
		return false
	}

	return have == nil || d.copyIs == copyOutdated
}

// standInStep returns the step that gives a stand-in to an owner that the catalog has already.
func (d *planner) standInStep(c *catalog.Check) step {
	row := standIn(c)
	w := newRows()
	w.checks[row.ID] = row

	return step{
		key: c.ServiceID, service: c.ServiceID, secret: d.secrets.service(c.ServiceID), writes: w, isFallback: true,
		command: &command.Register{Node: d.node, SkipNodeUpdate: true, Checks: []*catalog.Check{row}},
	}
}
