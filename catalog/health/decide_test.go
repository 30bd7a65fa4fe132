package health

import (
	"strings"
	"testing"

	"muster/catalog"
)

// parse reads an instance from words such as "critical all failed".
func parse(t *testing.T, words string) Instance {
	t.Helper()
	i, checks, transition, selected := &catalog.Instance{Guard: &catalog.Guard{}}, []*catalog.Check{}, &catalog.HealthTransition{}, true
	for word := range strings.FieldsSeq(words) {
		switch is := catalog.Condition(word); {
		case catalog.Status(word).Valid():
			checks = append(checks, &catalog.Check{ID: "own", Status: catalog.Status(word)})
		case nodeChecks[is].Status != "":
			checks = append(checks, NodeCheck("n", is))
		case is == HostDown || is == Unconfirmed:
			checks = append(checks, &catalog.Check{ID: word, Status: catalog.Critical, Condition: is})
		case is == Late:
			checks = append(checks, &catalog.Check{ID: word, ServiceID: "i", Status: catalog.Passing, Condition: is})
		case word == "slow" || word == "flaky":
			cause := map[string]catalog.LateCause{"slow": catalog.Slow, "flaky": catalog.Flaky}[word]
			checks = append(checks, &catalog.Check{ID: word, ServiceID: "i", Status: catalog.Passing, Condition: Late, LateCause: cause})
		case word == "stand-by":
			i.DNS = &catalog.InstanceDNS{Priority: 5}
		case is == Removed:
			checks = append(checks, &catalog.Check{ID: catalog.NodeMaintenance, Status: catalog.Critical, Condition: is})
		case word == "maintenance":
			checks = append(checks, &catalog.Check{ID: catalog.NodeMaintenance, Status: catalog.Critical})
		case word == "all" || word == "last_passing":
			i.Guard.WhenAllCritical = catalog.AllCritical(word)
		case word == "failed":
			transition.Failed = true
		case word == "other":
			selected = false
		default:
			t.Fatalf("unknown word %q", word)
		}
	}
	is := Of(i, checks, transition)
	is.Unselected = !selected
	return is
}

func TestDecide(t *testing.T) {
	for _, c := range []struct{ name, given, instances, want string }{
		{"by status", "", "passing, warning, critical, maintenance, dead, unsynced", "healthy healthy critical maintenance critical critical"},
		{"an unconfirmed failure is out too", "", "unconfirmed, passing", "critical healthy"},
		{"only_passing", "only_passing", "passing, warning", "healthy not-passing"},
		{"a brake keeps recent failures", "braked", "critical failed, critical, maintenance failed", "brake critical maintenance"},
		{"all are critical", "", "critical all, critical last_passing failed, critical last_passing, maintenance all", "all-critical last-passing critical maintenance"},
		{"a warning is not critical", "only_passing", "critical all, warning", "critical not-passing"},
		{"a guard looks at the whole service", "by_tag", "critical all, passing other", "critical not-selected"},
		{"no guard keeps what is deregistered", "braked", "removed all failed", "deregistered"},
		{"gossip takes a host out", "", "host-down, passing", "critical healthy"},
		{"but not the last of a name", "by_tag", "host-down, host-down critical, passing other", "last-of-name critical not-selected"},
		{"nor does it bring a warning in", "only_passing", "host-down warning, host-down passing", "critical last-of-name"},
		{"agents that announce stay", "", "announcing, lost-lock, alive", "healthy healthy healthy"},
		{"a lost lock yields its role", "by_tag", "announcing, lost-lock, alive", "healthy not-reporting healthy"},
		{"a minority that cannot announce goes", "", "unheard, alive, alive", "not-reporting healthy healthy"},
		{"half of them stay", "", "unheard, alive, critical", "healthy healthy critical"},
		{"but yield their roles", "by_tag", "unheard, alive", "not-reporting healthy"},
		{"nobody yields to nobody", "by_tag", "unheard, lost-lock, alive critical", "healthy healthy critical stale"},
		{"a late instance yields", "", "late, passing, passing", "late healthy healthy"},
		{"so do half of them", "", "late, warning", "late healthy"},
		{"but not more", "", "late, late, passing", "healthy healthy healthy"},
		{"a hang yields beside a flaky instance", "", "slow, flaky, passing", "late healthy healthy"},
		{"also if all others are flaky", "", "slow, flaky", "late healthy"},
		{"both yield to as many sound ones", "", "slow, flaky, passing, passing", "late late healthy healthy"},
		{"flaky ones yield only to sound ones", "", "flaky, flaky, passing", "healthy healthy healthy"},
		{"most slow ones stay, and so do those that are better", "", "slow, slow, slow, flaky, passing", "healthy healthy healthy healthy healthy"},
		{"the worst check of an instance counts", "", "slow flaky, flaky", "late healthy"},
		{"without a cause, an instance counts as slow", "", "late, flaky, passing", "late healthy healthy"},
		{"a flaky instance causes no failover", "", "flaky, stand-by, stand-by", "healthy healthy healthy"},
		{"nor does a slow one, to a flaky stand-by", "", "slow, flaky stand-by", "healthy healthy"},
		{"a slow stand-by yields to a flaky instance", "", "flaky, slow stand-by", "healthy late"},
		{"a lone one stays", "only_passing", "late, critical, maintenance, warning", "healthy critical maintenance not-passing"},
		{"so does a late primary", "by_tag", "late, passing other", "healthy not-selected"},
		{"lateness causes no failover", "", "late, stand-by, stand-by", "healthy healthy healthy"},
		{"a late stand-by yields", "", "passing, late stand-by", "healthy late"},
		{"late is better than critical", "braked", "late, critical failed, critical failed", "healthy brake brake"},
		{"a failure is not late", "", "late critical, late, passing", "critical late healthy"},
		{"an agent without a server could not take it back", "", "late announcing, passing", "healthy healthy"},
	} {
		var instances []Group
		for words := range strings.SplitSeq(c.instances, ",") {
			instances = append(instances, Group{parse(t, words), 1})
		}
		s := Survey(instances, c.given == "braked", Settings{OnlyPassing: c.given == "only_passing", ByTag: c.given == "by_tag"})
		var got []string
		for _, i := range instances {
			got = append(got, string(s.Decide(i.Instance)))
			if s.Decide(i.Instance).Describe() == "" {
				t.Errorf("%s has no description", s.Decide(i.Instance))
			}
		}
		if s.Stale() {
			got = append(got, "stale")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
	}
}

// The texts are those that agents up to level 4 write and compare.
func TestTextsOfOlderReleases(t *testing.T) {
	const noServer = "Agent alive, but cannot reach a server: the status of its checks may be outdated"
	for want, old := range map[catalog.Condition]catalog.Check{
		Alive:      {Status: catalog.Passing, Output: "Agent alive and reachable"},
		Unheard:    {Status: catalog.Passing, Output: noServer},
		Announcing: {Status: catalog.Passing, Output: noServer, Notes: "It announces failed instances by gossip."},
		LostLock:   {Status: catalog.Passing, Output: noServer, Notes: "It announces failed instances by gossip. It has lost a lock, so its tags may be outdated."},
		Unsynced:   {Status: catalog.Critical, Output: "Agent is back and has not reported its services yet"},
		Dead:       {Status: catalog.Critical, Output: "Agent not live or unreachable"},
	} {
		old.Node, old.ID, old.Name = "n", catalog.SerfHealth, "Serf Health Status"
		if got := NodeCondition(&old); got != want || !NodeCheck("n", want).SameAs(&old) {
			t.Errorf("%s is read as %s, and written as %+v", want, got, NodeCheck("n", want))
		}
		if old.Condition = Alive; NodeCondition(&old) != Alive {
			t.Errorf("the texts of %s override a stored condition", want)
		}
		if old.ID = "other"; NodeCondition(&old) != "" {
			t.Errorf("another check with the texts of %s has a node's condition", want)
		}
	}
}

func TestAHoldOnALatePrimaryEmptiesItsRole(t *testing.T) {
	members := []Member{{Instance: parse(t, "late"), Roles: []string{"primary"}, Selected: true}, {Instance: parse(t, "passing")}}
	if e := HoldEffect(members, nil, Settings{}); len(e.Roles) != 1 {
		t.Errorf("the hold empties the roles %q", e.Roles)
	}
}

func TestNoGradeComesFromAnOutput(t *testing.T) {
	for _, c := range []struct {
		name   string
		field  catalog.LateCause
		output string
		grade  Grade
		shown  catalog.LateCause
	}{
		{"a flaky check", catalog.Flaky, FlakyOutput("503"), Flaky, catalog.Flaky},
		{"its output is discarded", catalog.Flaky, "", Flaky, catalog.Flaky},
		{"the output of a slow one looks flaky", catalog.Slow, FlakyOutput("503"), Slow, catalog.Slow},
		{"a row from below level 9 has no cause", "", FlakyOutput("503"), Slow, ""},
	} {
		row := &catalog.Check{ServiceID: "i", Status: catalog.Passing, Condition: Late, LateCause: c.field, Output: c.output}
		if GradeOf(row) != c.grade || CauseOfLate(row) != c.shown {
			t.Errorf("%s has the grade %d and shows %q, want %d and %q", c.name, GradeOf(row), CauseOfLate(row), c.grade, c.shown)
		}
	}
}
