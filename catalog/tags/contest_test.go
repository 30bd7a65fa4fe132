package tags

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/health"
)

// contestAfter plays events such as "b promoted", each at the next raft index. The instance on a is the holder, unless it
// resigns.
func contestAfter(events string) (c Contest) {
	rules, kept := map[string]catalog.TagRule{}, map[string]bool{}
	checks := map[string]map[string]*catalog.Check{"a": {}, "b": {}, "c": {}}
	for n, event := range strings.Split("a claims, "+events, ", ") {
		node, what, _ := strings.Cut(event, " ")
		index := uint64(n + 1)
		check := &catalog.Check{ID: what, ServiceID: "db", Status: catalog.Critical}
		switch what {
		case "claims", "promoted":
			rules[node] = catalog.TagRule{Tag: "primary", Exclusive: true, ClaimIndex: index, Promoted: what == "promoted"}
			continue
		case "resigns":
			delete(rules, node)
			continue
		case "fails", "kept":
			kept[node] = what == "kept"
		case "pending", "unconfirmed":
			check.Condition = catalog.Condition(what)
		case "maintenance":
			check.ID = catalog.ServiceMaintenancePrefix + "db"
		case "held":
			check.ID = catalog.HoldCheckID("db")
		default:
			check = health.NodeCheck(node, catalog.Condition(what))
		}
		check.ModifyIndex = index
		checks[node][check.ID] = check
	}
	for _, node := range slices.Sorted(maps.Keys(rules)) {
		i := &catalog.Instance{Node: node, ID: "db", TagRules: []catalog.TagRule{rules[node]}}
		claimant := NewClaimant(i, "primary", slices.Collect(maps.Values(checks[node])))
		claimant.Kept = kept[node]
		if node == "a" {
			c.Holder = claimant
		} else {
			c.Rivals = append(c.Rivals, claimant)
		}
	}
	return c
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		events   string
		heir     string
		wait     Wait
		atLevel5 string // who gets the tag there, always at once
	}{
		{"b promoted", "", Never, ""},
		{"a dead", "", Never, ""},
		{"b claims, a resigns", "b", AtOnce, "b"},
		{"b claims, c claims, a maintenance", "c", AtOnce, "c"},
		{"b claims, a dead, a held", "b", AtOnce, "b"},

		// The rival was promoted since the failure.
		{"a dead, b promoted", "b", AtOnce, "b"},
		{"a fails, b promoted, a dead", "b", AtOnce, "b"},
		{"a announcing, b promoted", "b", AtOnce, "b"},
		{"a dead, b promoted, c claims", "b", AtOnce, "c"},
		{"a dead, b alive, b promoted", "b", AtOnce, "b"},

		// It was promoted before, or has only restarted.
		{"b promoted, a dead", "b", AfterGrace, "b"},
		{"a dead, b claims", "b", AfterGrace, "b"},
		{"b claims, a fails", "b", AfterGrace, "b"},
		{"b claims, a fails, a announcing", "b", AfterGrace, "b"},
		{"b claims, a announcing", "b", AfterAnnouncement, "b"},
		{"b claims, a unconfirmed", "", Never, "b"},
		{"a pending, b promoted", "", Never, "b"},
		{"b claims, a pending, a dead", "b", AfterGrace, "b"},

		// The servers were away.
		{"b claims, a dead, b dead", "", Never, ""},
		{"b claims, a dead, b dead, b alive", "b", AfterReturnTime, "b"},
		{"a dead, b dead, b promoted, b alive", "b", AfterReturnTime, "b"},
		{"b claims, a unsynced", "b", AfterReturnTime, "b"},
		{"b claims, a lost-lock", "b", AfterReturnTime, "b"},

		// A guard keeps the rival.
		{"b kept, b claims, a resigns", "b", AtOnce, ""},
		{"b kept, b claims, a held", "b", AtOnce, ""},
		{"b kept, b claims, a dead", "b", AfterGrace, ""},
		{"b kept, b claims, a kept", "", Never, ""},
		{"b fails, b claims, a resigns", "", Never, ""},
		{"b kept, b claims, b dead, a resigns", "", Never, ""},
		{"b kept, b claims, b announcing, a resigns", "", Never, ""},
		{"b kept, b claims, c kept, c claims, a resigns", "", Never, ""},
		{"c claims, b kept, b claims, a resigns", "c", AtOnce, "c"},
	} {
		decide := func(level int) (string, Wait) {
			heir, wait := contestAfter(c.events).Decide(level)
			if heir == nil {
				return "", wait
			}
			return heir.Instance.Node, wait
		}
		if heir, wait := decide(catalog.LevelRoles); heir != c.heir || wait != c.wait {
			t.Errorf("%s: %q with wait %d, want %q with %d", c.events, heir, wait, c.heir, c.wait)
		}
		if heir, wait := decide(catalog.LevelTagRules); heir != c.atLevel5 || (wait == AtOnce) != (heir != "") {
			t.Errorf("%s, at level 5: %q with wait %d, want %q", c.events, heir, wait, c.atLevel5)
		}
	}
}
