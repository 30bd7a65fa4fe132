package state

import (
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// singlePrimaries plays steps like [roleAgents.play], but all instances except those on keyless have single_primary.
func singlePrimaries(t *testing.T, level int, keyless string) *roleAgents {
	agents := &roleAgents{state: New(), rules: map[string]catalog.TagRule{}, away: map[string]uint64{}}
	agents.hasKey = func(node string) bool { return node != keyless }
	apply(t, agents.state, &command.SetLevel{Level: level})
	return agents
}

func (r *roleAgents) playAll(t *testing.T, script string) {
	for step := range strings.SplitSeq(script, "; ") {
		r.play(t, step)
	}
}

const (
	withReplicas = "a crashes; a starts; b denies; c denies; "
	// After this failover, b has the tag, a is a former primary that claims it, and c is a replica.
	failedOver = withReplicas + "a crashes; b is promoted; a starts; "
)

// The results are those of primaries, after the grace has ended.
func TestOnlyAReplicaSucceedsASinglePrimary(t *testing.T) {
	for _, c := range []struct{ name, script, keyless, atLevel9, want string }{
		{"the first claim wins", "b starts; a starts", "", "b/a", "b/a"},
		{"a replica is promoted", withReplicas + "a crashes; b is promoted", "", "b", "b"},
		{"it is promoted by a restart", withReplicas + "a crashes; b crashes; b starts", "", "b", "b"},
		{"a second failover", failedOver + "b crashes; c is promoted", "", "c/a", "c/a"},

		{"the primary crashes", failedOver + "b crashes", "", "a", ""},
		{"its host dies", failedOver + "b dies", "", "a", "b/a"},
		{"it enters maintenance", failedOver + "b enters maintenance", "", "a", "b/a"},
		{"it is deregistered", failedOver + "b deregisters", "", "a", ""},
		{"it leaves, and returns", failedOver + "b leaves; b reports", "", "a/b", "b/a"},
		{"it denies the role itself", failedOver + "b denies", "", "a", ""},

		{"an empty database appears", "a starts; b starts; a crashes", "", "b", ""},
		{"it appears after the primary has left", withReplicas + "a leaves; c leaves; c starts", "", "c", ""},
		{"the former primary registers anew", failedOver + "b leaves; a leaves; a starts", "", "a", ""},
		{"all instances were gone", failedOver + "b leaves; c leaves; a leaves; a starts", "", "a", "a"},

		{"the former primary is rebuilt", failedOver + "a denies; b crashes; a is promoted", "", "a", "a"},
		{"it is rebuilt without servers", failedOver + "a goes away; a denies; a is promoted; b crashes; a reports", "", "a", "a"},
		{"an older promotion does not count", withReplicas + "c is promoted; b is promoted; a denies; b crashes", "", "c", ""},
		{"a dead replica was not seen", withReplicas + "c dies; a crashes; b is promoted; c starts; c lives; b crashes", "", "c", ""},
		{"a replica that returns is seen", withReplicas + "c dies; a crashes; b is promoted; c lives; b crashes; c starts", "", "c", "c"},
		{
			"a promotion is reported after the primary's row is back",
			withReplicas + "a crashes; a leaves; b goes away; b is promoted; a starts; b reports", "", "a/b", "b/a",
		},

		{"the former primary lacks the key", failedOver + "b crashes", "a", "a", "a"},
		{"the primary lacks the key", failedOver + "b leaves", "b", "a", ""},
	} {
		for level, want := range map[int]string{9: c.atLevel9, catalog.LevelSinglePrimary: c.want} {
			agents := singlePrimaries(t, level, c.keyless)
			agents.playAll(t, c.script+"; the grace ends")

			snap := agents.state.Snapshot()
			if got := primaries(snap); got != want {
				t.Errorf("%s, level %d: the tag is at %q, want %q", c.name, level, got, want)
			}
			requireEqualFollowers(t, c.name, agents.state)
		}
	}
}

func TestTheKeyProtectsAnEarlierFailover(t *testing.T) {
	agents := singlePrimaries(t, 9, "")
	agents.playAll(t, failedOver+"c denies")

	apply(t, agents.state, &command.SetLevel{Level: catalog.LevelSinglePrimary})
	agents.playAll(t, "a reports; b reports; c reports")
	if got := primaries(agents.state.Snapshot()); got != "b/a" {
		t.Fatalf("after the level has risen, the tag is at %q", got)
	}

	agents.state = restoredFrom(t, agents.state)
	agents.playAll(t, "b leaves; the grace ends")
	if got := primaries(agents.state.Snapshot()); got != "" {
		t.Errorf("the former primary has the tag: %q", got)
	}
}

func TestASenderCannotClearItsMark(t *testing.T) {
	agents := singlePrimaries(t, catalog.Level, "")
	agents.playAll(t, failedOver+"b leaves")

	forged := catalog.TagRule{Exclusive: true, SinglePrimary: true, Epoch: catalog.Epoch{Node: "a", ID: "db", Index: 99}}
	apply(t, agents.state, logged(t, db("a", forged)))

	if got := primaries(agents.state.Snapshot()); got != "" {
		t.Errorf("the tag is at %q", got)
	}
}

func forceOn(s *State, node string) *command.ForcePrimary {
	return &command.ForcePrimary{Node: node, ID: "db", Tag: "primary", ServiceIndex: s.Snapshot().ServiceIndex("db").Index}
}

// Each script follows the failover from a to b. "|" stands for the moment at which the sender looks at the service, and
// "force" for the one at which its command arrives.
func TestForcePrimary(t *testing.T) {
	for _, c := range []struct{ name, script, on, refusal, want string }{
		{"the primary has crashed", "b crashes; |; force", "a", "", "a"},
		{"its host is dead", "b dies; |; force; b lives", "a", "", "a/b"},
		{"it is gone", "b leaves; |; force; b starts", "a", "", "a/b"},
		{"it is in maintenance", "b enters maintenance; |; force; b ends maintenance", "a", "", "a/b"},
		{"the replaced primary is kept out", "b crashes; |; force; b starts; a crashes", "a", "", ""},
		{"the instance has the tag already", "|; force", "b", "", "b/a"},

		{"the primary is healthy", "|; force; b crashes", "a", "db on b is healthy and has the tag", ""},
		{"it only warns", "b warns; |; force", "a", "db on b is healthy and has the tag", "b/a"},
		{"it is only cut off", "b is cut off; |; force", "a", "db on b is healthy and has the tag", "b/a"},
		{"the instance is a replica", "b crashes; |; force", "c", "does not claim the tag", ""},
		{"it is in maintenance", "b crashes; a enters maintenance; |; force; a ends maintenance", "a", "is in maintenance", ""},
		{"it is not healthy", "b crashes; a is down; |; force; a is up", "a", "is not healthy", ""},
		{"it is not registered", "b crashes; a leaves; |; force; a starts", "a", "has no instance", ""},

		{"it arrives at a later crash", "b crashes; |; b starts; b crashes; force", "a", "not OK", ""},
		{"it arrives at a later absence", "b leaves; |; b starts; b leaves; force", "a", "not OK", ""},
		{"it arrives at a later failover", "b crashes; |; c is promoted; c crashes; force", "a", "not OK", ""},
	} {
		agents := singlePrimaries(t, catalog.Level, "")
		s := agents.state

		var cmd command.Command
		refusal := ""
		for step := range strings.SplitSeq(failedOver+c.script+"; the grace ends", "; ") {
			switch step {
			case "|":
				cmd = logged(t, forceOn(s, c.on))
			case "force":
				if result, err := s.Apply(s.Applied()+1, cmd); err != nil {
					refusal = err.Error()
				} else if !result.OK {
					refusal = "not OK"
				}
			case "b warns":
				warning := &catalog.Check{ID: "up", ServiceID: "db", Status: catalog.Warning}
				apply(t, s, &command.Register{Node: catalog.Node{Name: "b", Address: "10.0.0.1"}, Checks: []*catalog.Check{warning}})
			default:
				agents.play(t, step)
			}
		}

		if (refusal == "") != (c.refusal == "") || !strings.Contains(refusal, c.refusal) {
			t.Errorf("%s: the refusal is %q, want %q", c.name, refusal, c.refusal)
		}
		if got := primaries(s.Snapshot()); got != c.want {
			t.Errorf("%s: the tag is at %q, want %q", c.name, got, c.want)
		}
	}
}

func TestForcePrimaryNeedsTheKeyAndItsLevel(t *testing.T) {
	for want, agents := range map[string]*roleAgents{
		"the cluster is at level 9":   singlePrimaries(t, 9, ""),
		"no rule with single_primary": singlePrimaries(t, catalog.Level, "a"),
	} {
		agents.playAll(t, failedOver+"b crashes")

		s := agents.state
		if _, err := s.Apply(s.Applied()+1, forceOn(s, "a")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestSinglePrimaryGaps(t *testing.T) {
	for keyless, want := range map[string]string{"": "", "b": "db primary b"} {
		agents := singlePrimaries(t, catalog.Level, keyless)
		agents.playAll(t, failedOver+"c denies")

		var got []string
		for _, gap := range agents.state.Snapshot().SinglePrimaryGaps() {
			got = append(got, gap.Service, gap.Tag)
			for _, i := range gap.Without {
				got = append(got, i.Node)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("without the key on %q, the gaps are %q", keyless, got)
		}
	}
}

// Each script follows the failover from a to b. A host is "renamed" to d, and a "new" one has its old name and a new ID.
func TestASinglePrimaryIsKnownByItsNodeID(t *testing.T) {
	for _, c := range []struct{ name, script, want string }{
		{"the primary is renamed", "b renamed", "d"},
		{"it leaves, and returns under a new name", "b leaves; b renamed; d starts", "d"},
		{"its replica still succeeds it", "c dies; b renamed; c starts; c lives; d crashes", "c"},
		{"a renamed replica succeeds it", "c crashes; c renamed; d starts; b crashes", "d"},
		{"the former primary is renamed as the last row", "b leaves; c leaves; a renamed", ""},
		{"a new host takes the name of the removed primary", "b leaves; b new; b starts", ""},
		{"a new host takes the name of the dead primary", "b dies; b new; b starts", ""},
	} {
		agents := singlePrimaries(t, catalog.Level, "")
		s := agents.state
		registerNode := func(name string, id int) {
			apply(t, s, logged(t, &command.Register{Node: catalog.Node{Name: name, ID: queryID(id), Address: "10.0.0.1"}}))
		}
		for n, node := range dbNodes {
			registerNode(node, n+1)
		}

		for step := range strings.SplitSeq(failedOver+c.script+"; the grace ends", "; ") {
			switch node, what, _ := strings.Cut(step, " "); what {
			case "renamed":
				registerNode("d", slices.Index(dbNodes, node)+1)
			case "new":
				registerNode(node, 9)
			default:
				agents.play(t, step)
			}
		}

		got := ""
		for _, i := range s.Snapshot().InstancesOf("db") {
			if i.HasTag("primary") {
				got += i.Node
			}
		}
		if got != c.want {
			t.Errorf("%s: the tag is at %q, want %q", c.name, got, c.want)
		}
		requireEqualFollowers(t, c.name, s)
	}
}

func requireEqualFollowers(t *testing.T, name string, s *State) {
	t.Helper()
	for release := catalog.LevelDigests; release <= catalog.Level; release++ {
		follower := NewFollower()
		followAsRelease(t, follower, s, release)
		if follower.Snapshot().FeedDigest(release) != s.Snapshot().FeedDigest(release) {
			t.Errorf("%s: at level %d, a follower of level %d differs", name, s.Snapshot().Level(), release)
		}
	}
}
