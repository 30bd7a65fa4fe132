package state

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

// hostsState has the enrolled hosts a and b. It returns their callers, and that of an operator.
func hostsState(t *testing.T, level int) (*State, map[string]acl.Caller) {
	s, ids := New(), 0
	newID := func() string { ids++; return fmt.Sprintf("10000000-0000-4000-8000-%012d", ids) }
	now := time.Now()
	invitation := &enrolment.Invitation{ID: "i", Role: enrolment.Client, Created: now, Expires: now.Add(time.Hour)}
	apply(t, s, &command.SetLevel{Level: level, Lineage: catalog.Lineage{1}}, &command.ChangeEnrolment{Invite: invitation})
	all := acl.Compile(acl.Write)
	callers := map[string]acl.Caller{"operator": {AccessorID: newID(), Authorizer: all}}
	for _, node := range []string{"a", "b"} {
		admission := enrolment.NewAdmission(enrolment.Host{Key: "key-" + node, Node: node, Role: enrolment.Client, Invitation: "i", Enrolled: now}, nil, newID)
		apply(t, s, &command.ChangeEnrolment{Admit: admission})
		callers[node] = acl.Caller{AccessorID: admission.Host.Token, Authorizer: all}
	}
	return s, callers
}

// holdChanges returns the commands with which an owner sets and lifts the hold on web.
func holdChanges(by *catalog.HoldOwner) (set, lift command.Command) {
	web := catalog.Selection{Service: "web"}
	return &command.SetHold{Hold: catalog.Hold{Selection: web, Owner: by}}, &command.LiftHold{Selection: web, By: by}
}

func TestWhoChangesAHold(t *testing.T) {
	for _, c := range []struct {
		setAt      int // the level at which the hold was set
		setter, by string
		want       catalog.Code
	}{
		{6, "a", "a", ""},
		{6, "a", "b", catalog.Denied},
		{6, "a", "operator", ""},
		{6, "operator", "a", catalog.Denied},
		{6, "operator", "operator", ""},
		{5, "operator", "a", ""},
		{5, "a", "b", ""},
	} {
		for verb := range 2 {
			s, callers := hostsState(t, c.setAt)
			first, _ := holdChanges(s.Snapshot().HoldOwner(callers[c.setter].AccessorID))
			apply(t, s, first)
			if c.setAt < catalog.LevelFields {
				apply(t, s, &command.SetLevel{Level: catalog.LevelFields})
			}
			set, lift := holdChanges(s.Snapshot().HoldOwner(callers[c.by].AccessorID))
			change := []command.Command{set, lift}[verb]
			authorized := Authorize(change, s.Snapshot(), callers[c.by])
			_, applied := s.Apply(s.Applied()+1, change) // as if it had been authorized before the hold was set
			if catalog.CodeOf(authorized) != c.want || catalog.CodeOf(applied) != c.want {
				t.Errorf("%+v, %T: %v, and then %v", c, change, authorized, applied)
			}
		}
	}
}

// A host can send any command to the server port.
func TestHostNamesItselfInHolds(t *testing.T) {
	s, callers := hostsState(t, catalog.LevelFields)
	for _, named := range []*catalog.HoldOwner{nil, {}, {Node: "b", Key: "key-b"}, {Node: "b", Key: "key-a"}} {
		set, lift := holdChanges(named)
		for _, c := range []command.Command{set, lift} {
			if err := Authorize(c, s.Snapshot(), callers["a"]); catalog.CodeOf(err) != catalog.Denied {
				t.Errorf("%T in the name of %+v: %v", c, *cmp.Or(named, &catalog.HoldOwner{Node: "nobody"}), err)
			}
		}
	}
}
