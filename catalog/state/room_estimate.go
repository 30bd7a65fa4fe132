package state

import (
	"cmp"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/command"
)

// Limits of a single instance or check. Like the room, they refuse only growth.
const (
	maxIDBytes = 1024
	// maxRepeatedBytes bounds what all checks of one instance repeat of it. The HTTP API repeats it too.
	maxRepeatedBytes = 4 << 20
)

// estimate says what a registration would do, without doing it. Trying it out is no option, because a registration of
// 100 kB can make a thousand stored checks grow by that much each.
type estimate struct {
	tables  *tables
	node    string   // the name under which the node's rows are stored now
	growths []growth // one for each account
	// positions has the place of each account in growths, by its folded name. It is nil while there is only one.
	positions map[accountName]int
	rewritten int64 // see maxRewrittenBytes
	tooLarge  error // the first limit of a single instance or check that is exceeded
}

// growth is a change to an account.
type growth struct {
	of   accountName
	more usage
}

func (t *tables) estimate(c *command.Register) *estimate {
	e := &estimate{tables: t, node: c.Node.Name}

	exists := t.nodes.packed.first(byID, nodeNamed(c.Node.Name)) != nil
	var former *catalog.Node
	if !c.SkipNodeUpdate || !exists {
		former = t.formerNode(c)
	}

	if former != nil { // its rows move to the new name first
		e.node = former.Name
		e.add(former.Name, c)
		if !exists {
			return e
		}
		e.addMerge(former, &c.Node)
	}
	e.add(c.Node.Name, c)
	return e
}

// addMerge adds what grows when a node takes the name of another one, and so brings its rows to those of the other. Two
// instances with the same ID become one, which has the checks of both.
func (e *estimate) addMerge(former, into *catalog.Node) {
	for _, moved := range e.tables.registrations(former.Name, into) {
		if moved.Instance == nil || e.tables.instanceRow(into.Name, moved.Instance.ID) != nil {
			e.add(into.Name, moved)
		}
	}
}

// touchedOwner is an instance or a node to which a registration writes.
type touchedOwner struct {
	owner
	isNew       bool
	addedChecks int
	grows       bool // in the number of its checks, or in what they repeat
}

// add adds the rows of a registration, as if they were written to a node.
func (e *estimate) add(node string, c *command.Register) {
	owners := map[string]*touchedOwner{}
	ownerWithID := func(id string) *touchedOwner {
		if owners[id] == nil {
			owners[id] = &touchedOwner{owner: e.tables.storedOwner(node, id)}
		}
		return owners[id]
	}

	if c.Instance != nil {
		owners[c.Instance.ID] = e.addInstance(node, c.Instance)
	}

	// A check that is listed twice is written twice, so it pays twice. Its stored version is credited once.
	credited := map[string]bool{}
	for _, check := range c.Checks {
		to := ownerWithID(check.ServiceID)
		e.charge(to.account, to.usageOfCheck(check))
		e.rewritten += int64(to.repeated)

		old := e.tables.check(node, check.ID)
		if old != nil && !credited[check.ID] {
			credited[check.ID] = true
			from := ownerWithID(old.ServiceID)
			e.charge(from.account, from.usageOfCheck(old).negated())
		}

		if (old == nil || old.ServiceID != check.ServiceID) && !isPrepaid(check) {
			to.addedChecks++
			to.grows = true
		}
		if old == nil && !isPrepaid(check) {
			e.limitID("check", check.ID)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(owners)) {
		if id != "" && owners[id].grows {
			e.limitRepeats(node, id, owners[id])
		}
	}
}

func (e *estimate) addInstance(node string, i *catalog.Instance) *touchedOwner {
	old := e.tables.instance(node, i.ID)
	e.tables.billInstance(node, old, i, e.charge)

	now := &touchedOwner{owner: ownerOf(node, i), isNew: old == nil}
	if now.isNew {
		e.limitID("service", i.ID)
		return now
	}

	before := ownerOf(node, old)
	now.grows = now.repeated > before.repeated
	if now.owner != before || !slices.Equal(old.FixedTags(), i.FixedTags()) {
		e.rewritten += int64(e.tables.countChecks(node, i.ID)) * int64(rowBytes+now.repeated)
	}
	return now
}

// charge is a [chargeFunc].
func (e *estimate) charge(of accountName, more usage) {
	g := e.growthOf(of.folded())
	g.more = g.more.plus(more)
}

// growthOf finds or adds the growth of an account. Nearly all registrations have only one.
func (e *estimate) growthOf(of accountName) *growth {
	if len(e.growths) > 0 && e.growths[0].of == of {
		return &e.growths[0]
	}

	at, known := e.positions[of]
	if !known {
		at = len(e.growths)
		e.growths = append(e.growths, growth{of: of})
		if at > 0 {
			remember(&e.positions, of, at)
		}
	}
	return &e.growths[at]
}

func (e *estimate) limitID(kind, id string) {
	if len(id) > maxIDBytes {
		e.tooLarge = cmp.Or(e.tooLarge, catalog.Errorf(catalog.TooLarge,
			"%s id %.64q is too large: it has %d bytes, the limit is %d", kind, id, len(id), maxIDBytes))
	}
}

func (e *estimate) limitRepeats(node, id string, o *touchedOwner) {
	checks := o.addedChecks
	if !o.isNew {
		checks += e.tables.countChecks(node, id)
	}

	each := rowBytes + o.repeated
	if int64(checks)*int64(each) > maxRepeatedBytes {
		e.tooLarge = cmp.Or(e.tooLarge, catalog.Errorf(catalog.TooLarge,
			"instance %.64q of service %.64q is too large: each of its %d checks repeats its tags and takes %d bytes, "+
				"and the limit for all of them is %d MiB. Give it fewer checks or shorter tags",
			id, o.account.name, checks, each, maxRepeatedBytes>>20))
	}
}

// requireRoom returns the error with which the registration is refused, or nil.
func (e *estimate) requireRoom() error {
	if e.tooLarge != nil {
		return e.tooLarge
	}

	for _, g := range e.growths {
		if err := e.tables.requireRoomFor(g, e.node); err != nil {
			return err
		}
	}
	return nil
}

// countChecks returns how many checks an instance has.
func (t *tables) countChecks(node, id string) (count int) {
	for range t.checks.packed.rows(checksByOwner, checksOf(node, id)) {
		count++
	}
	return count
}
