package apibackend

import (
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/catalog/tags"
	"muster/dns/resolve"
)

func singlePrimary() *catalog.Instance {
	return &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{{Tag: "primary", Exclusive: true, SinglePrimary: true}}}
}

func applyAll(t *testing.T, commands ...command.Command) *state.Snapshot {
	return stateAfter(t, commands...).Snapshot()
}

func stateAfter(t *testing.T, commands ...command.Command) *state.State {
	s := state.New()
	for n, c := range commands {
		if _, err := s.Apply(uint64(n+1), c); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func registerOn(node string, i *catalog.Instance) command.Command {
	return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Instance: i}
}

func TestAVacantTagPointsToForcePrimary(t *testing.T) {
	claimants := []command.Command{
		&command.SetLevel{Level: catalog.Level}, registerOn("a", singlePrimary()), registerOn("b", singlePrimary()),
	}

	got := tagExceptions(applyAll(t, append(claimants, &command.Deregister{Node: "a"})...))
	if len(got) != 1 || !got[0].Vacant || !strings.Contains(got[0].Why, "muster services force-primary") {
		t.Errorf("got %+v", got)
	}
}

func TestWhyPrintsNoCommandWithAnUnsafeID(t *testing.T) {
	keptOut := tags.NewClaimant(&catalog.Instance{ID: "db; reboot", Node: "db1"}, "primary", nil)

	got := describeKeptOut(tags.Standing{Claimant: keptOut, Place: tags.KeptOut})
	if want := "run this on db1: muster services force-primary -id ID"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}

// The instance on a is the holder, and that on b is kept out. Each case gives their nodes some checks.
func TestForcePrimaryIsOfferedOnlyWhereTheServersAcceptIt(t *testing.T) {
	warns := &catalog.Check{ID: "up", Status: catalog.Warning}
	fails := &catalog.Check{ID: "up", Status: catalog.Critical}
	drained := &catalog.Check{ID: catalog.NodeMaintenance, Status: catalog.Critical}
	const offer = "run this on b: muster services force-primary -id db"

	for _, c := range []struct {
		name     string
		onA, onB *catalog.Check
		verdict  api.ForceVerdict
		advice   string
	}{
		{"the holder is healthy", nil, nil, api.ForceHealthyHolder, `since db on a got the tag "primary". Stop it, or rebuild it`},
		{"it only warns", warns, nil, api.ForceHealthyHolder, "Stop it, or rebuild it"},
		{"it has failed", fails, nil, api.ForceAllowed, offer},
		{"it is in maintenance", drained, nil, api.ForceAllowed, offer},
		{"the other one is in maintenance", fails, drained, api.ForceMaintenance, "While it is in maintenance"},
		{"its agent does not report", fails, health.NodeCheck("b", health.Announcing), api.ForceUnfit, "its agent reports"},
	} {
		commands := []command.Command{
			&command.SetLevel{Level: catalog.Level}, registerOn("a", singlePrimary()), registerOn("b", singlePrimary()),
		}
		for node, check := range map[string]*catalog.Check{"a": c.onA, "b": c.onB} {
			if check != nil {
				commands = append(commands, &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Checks: []*catalog.Check{check}})
			}
		}
		s := stateAfter(t, commands...)
		snap := s.Snapshot()

		claims := contestedClaims(snap)
		if got := claims[len(claims)-1]; got.Standing != api.ClaimKeptOut || got.Force != c.verdict {
			t.Errorf("%s: the UI gets %+v, want %q", c.name, got, c.verdict)
		}

		var considered []*resolve.Considered
		for _, e := range snap.Entries("db") {
			considered = append(considered, &resolve.Considered{Instance: e.Instance, Checks: e.Checks})
		}
		standing := consideredStandings(considered)[claimOf(considered[1].Instance, "", "primary")]
		if got := describeKeptOut(standing); !strings.Contains(got, c.advice) {
			t.Errorf("%s: why says %q, want %q", c.name, got, c.advice)
		}

		_, err := s.Apply(s.Applied()+1, &command.ForcePrimary{Node: "b", ID: "db", Tag: "primary", ServiceIndex: snap.ServiceIndex("db").Index})
		if (err == nil) != (c.verdict == api.ForceAllowed) {
			t.Errorf("%s: the verdict is %q, but the servers reply with %v", c.name, c.verdict, err)
		}
		if got := fmt.Sprint(tagExceptions(snap)); err != nil && strings.Contains(got, "force-primary") {
			t.Errorf("%s: the exceptions offer a command that fails: %s", c.name, got)
		}
	}
}
