package apibackend

import (
	"errors"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func singlePrimary() *catalog.Instance {
	return &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{{Tag: "primary", Exclusive: true, SinglePrimary: true}}}
}

func applyAll(t *testing.T, commands ...command.Command) *state.Snapshot {
	s := state.New()
	for n, c := range commands {
		if _, err := s.Apply(uint64(n+1), c); err != nil {
			t.Fatal(err)
		}
	}
	return s.Snapshot()
}

func registerOn(node string, i *catalog.Instance) command.Command {
	return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Instance: i}
}

func TestInactiveKeys(t *testing.T) {
	const inactive = `single_primary is not active yet for the instance "db": `
	tooOld := errors.New("upgrade s1")

	for name, c := range map[string]struct {
		level    int
		rowOn    string
		levelErr error
		want     string
	}{
		"the servers have the key":          {10, "a", nil, ""},
		"an old server appears later":       {10, "a", tooOld, ""},
		"the level is too low":              {9, "a", tooOld, inactive + "upgrade s1"},
		"the level is about to rise":        {9, "a", nil, inactive + "the servers have not stored the key"},
		"no row, and the level is too low":  {9, "b", tooOld, inactive + "upgrade s1"},
		"no row, which why reports as such": {10, "b", nil, ""},
	} {
		snap := applyAll(t, &command.SetLevel{Level: c.level}, registerOn(c.rowOn, singlePrimary()))
		own := []*catalog.Instance{singlePrimary(), {ID: "web", Name: "web"}}

		got := inactiveKeys(snap, "a", own, func() error { return c.levelErr })
		if strings.Join(got, "\n") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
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

func TestDescribeKeptOut(t *testing.T) {
	rule := catalog.TagRule{Tag: "primary", Epoch: catalog.Epoch{Node: "db2", ID: "db"}}

	for _, c := range []struct {
		id               string
		hasHealthyHolder bool
		wantEnd          string
	}{
		{"db", true, `since db on db2 got the tag "primary". Stop it, or rebuild it as a replica`},
		{"db", false, "run this on db1: muster services force-primary -id db"},
		{"db; reboot", false, "muster services force-primary -id ID"},
	} {
		got := describeKeptOut(&catalog.Instance{ID: c.id, Node: "db1"}, rule, c.hasHealthyHolder)
		if !strings.HasSuffix(got, c.wantEnd) {
			t.Errorf("got %q, want it to end with %q", got, c.wantEnd)
		}
	}
}
