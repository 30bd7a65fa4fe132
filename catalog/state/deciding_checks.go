package state

import (
	"cmp"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/internal/btree"
	"muster/catalog/internal/packed"
)

// Every instance shares the checks of its node, and nothing limits the number of either. If the health of an instance were
// read from all its checks, one failure on a node with 1,000 checks and 1,000 instances would read a million rows.
//
// But checks with the same effect on health can stand in for each other. So the index checksByEffect groups the checks of
// each owner by their effect, and a reader skips most of each group. It leaves out the checks that plainly pass, which have
// no effect and are the great majority.

// checkEffect is all that the rules of health and of tags read from a check, apart from its ModifyIndex and the output of
// serfHealth. It has few values, because the state stores only the conditions that it knows.
type checkEffect struct {
	origin    catalog.CheckOrigin
	status    catalog.Status
	condition catalog.Condition
	flaky     bool
}

func effectOf(row *checkRow) checkEffect {
	var c catalog.Check
	packed.UnpackHealth(row, &c)
	return checkEffect{origin: c.Origin(), status: c.Status, condition: c.Condition, flaky: c.LateCause == catalog.Flaky}
}

func (e checkEffect) compare(o checkEffect) int {
	order := cmp.Or(cmp.Compare(e.origin, o.origin), cmp.Compare(e.status, o.status), cmp.Compare(e.condition, o.condition))
	switch {
	case order != 0 || e.flaky == o.flaky:
		return order
	case e.flaky:
		return 1
	}
	return -1
}

// byEffect orders checks by node, owner and effect. Within a group, the check that has been unchanged longest comes first.
func byEffect(a, b *checkRow) int {
	if order := checksOf(b.Key(packed.CheckNode), b.Key(packed.CheckOwner))(a); order != 0 {
		return order
	}
	if order := effectOf(a).compare(effectOf(b)); order != 0 {
		return order
	}
	return cmp.Or(
		cmp.Compare(packed.CheckModified(a), packed.CheckModified(b)),
		strings.Compare(a.Key(packed.CheckID), b.Key(packed.CheckID)),
	)
}

// checksPastEffect selects the checks of an owner whose effect sorts after the given one.
func checksPastEffect(node, owner string, effect checkEffect) btree.Span[checkRow] {
	ofOwner := checksOf(node, owner)
	return func(row *checkRow) int {
		order := ofOwner(row)
		if order == 0 && effectOf(row).compare(effect) <= 0 {
			return -1
		}
		return order
	}
}

// checksFor returns the checks that decide an instance's health: those of its node, and then its own. They give the same
// health as all its checks would, even after the caller has removed one check by its ID.
func (t *tables) checksFor(i *catalog.Instance) []*catalog.Check {
	return append(t.decidingChecks(i.Node, ""), t.decidingChecks(i.Node, i.ID)...)
}

// decidingChecks returns the first two checks with each effect, among those of an instance or, if owner is empty, of a node.
func (t *tables) decidingChecks(node, owner string) []*catalog.Check {
	return t.decidingChecksBesides(node, owner, nil)
}

// decidingChecksBesides is like decidingChecks, but a check with an ignored ID takes no other's place in the result.
func (t *tables) decidingChecksBesides(node, owner string, ignored []string) (checks []*catalog.Check) {
	var previous checkEffect
	inGroup := 0

	for rest := checksOf(node, owner); rest != nil; {
		span := rest
		rest = nil

		for row := range t.checks.packed.rows(checksByEffect, span) {
			if effect := effectOf(row); effect != previous {
				previous = effect
				inGroup = 0
			}
			if inGroup == 2 {
				rest = checksPastEffect(node, owner, previous)
				break
			}

			c := packed.UnpackCheck(row)
			checks = append(checks, c)
			if !slices.Contains(ignored, c.ID) {
				inGroup++
			}
		}
	}
	return checks
}

// checkRowsIn returns the checks with a status, or all checks for "any", sorted by node and ID. Programs that watch the
// failing checks ask again after every change of health, so that answer must not cost as much as the whole catalog.
func (t *tables) checkRowsIn(status catalog.Status) []*checkRow {
	otherStatus := func(row *checkRow) bool { return packed.CheckStatus(row) != status }

	switch status {
	case "any":
		return slices.Collect(t.checks.packed.rows(byID, nil))
	case catalog.Passing:
		return slices.DeleteFunc(slices.Collect(t.checks.packed.rows(byID, nil)), otherStatus)
	}

	rows := slices.DeleteFunc(slices.Collect(t.checks.packed.rows(checksByEffect, nil)), otherStatus)
	slices.SortFunc(rows, byNodeAndID)
	return rows
}
