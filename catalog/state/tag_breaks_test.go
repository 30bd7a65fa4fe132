package state

import (
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// roleAgents plays the agents of the instance "db". Each reports at once, unless it is away.
type roleAgents struct {
	state *State
	old   bool // they lack the fields of level 7
	rules map[string]catalog.TagRule
	away  map[string]uint64 // the index of an agent's copy, while it reaches no server

	hasKey func(node string) bool // its rule has single_primary; nil means on no node
}

// play takes a step such as "a crashes", or one of [tagStep].
func (r *roleAgents) play(t *testing.T, step string) {
	if step == "the grace ends" {
		if grant := waitedGrant(r.state.Snapshot()); grant != nil {
			apply(t, r.state, logged(t, grant))
		}
		return
	}

	node, what, _ := strings.Cut(step, " ")
	seen, away := r.away[node]
	if !away {
		seen = r.state.Applied()
	}

	rule := r.rules[node]
	switch what {
	case "goes away":
		r.away[node] = seen
		return
	case "reports":
		delete(r.away, node)
		away = false
	case "crashes", "denies":
		if !rule.Failing {
			rule.PassedIndex = seen
		}
		rule = catalog.TagRule{Failing: true, Down: what == "crashes", PassedIndex: rule.PassedIndex}
	case "starts":
		rule = catalog.TagRule{PassedIndex: rule.PassedIndex}
	case "is promoted":
		rule = catalog.TagRule{PassedIndex: rule.PassedIndex, Promoted: true, DeniedIndex: seen}
	default:
		apply(t, r.state, logged(t, tagStep(step)))
		return
	}
	r.rules[node] = rule

	if r.old {
		rule = catalog.TagRule{Failing: rule.Failing, Promoted: rule.Promoted}
	}
	if !away {
		rule.Exclusive = true
		rule.SinglePrimary = r.hasKey != nil && r.hasKey(node)
		apply(t, r.state, logged(t, db(node, rule)))
	}
}

// Each script starts with a as the holder, and with b and c as replicas. The results are those of primaries.
func TestABreakAloneMovesNoTag(t *testing.T) {
	const (
		former = "c crashes; c starts; "
		outage = "a goes away; b goes away; "
	)
	for _, c := range []struct {
		name, script                string
		atLevel6, want, ofOldAgents string
	}{
		{"a restart", former + "a crashes; a starts", "c/a", "a/c", "a/c"},
		{"an error reply", former + "a denies; a is promoted", "c/a", "a/c", "a/c"},
		{"nobody has the tag in a break", former + "a crashes", "c", "", ""},
		{"the grace ends", former + "a crashes; the grace ends; a starts", "c/a", "c/a", "c/a"},
		{"a failover", former + "a crashes; b is promoted; a starts", "c/a/b", "b/a/c", "b/a/c"},
		{"a promotion before the crash", "b is promoted; a crashes; a starts", "b/a", "a/b", "b/a"},
		{"a promotion after the return", "a crashes; a starts; b is promoted", "a/b", "a/b", "a/b"},
		{"a promoted rival is first in line", "b is promoted; " + former + "a crashes; the grace ends", "c/b", "b/c", "b/c"},
		{"a former holder's promotion is used up", "a denies; b is promoted; b dies; c is promoted; b lives; c denies", "b", "", ""},

		{"demote, then promote", "a denies; b is promoted", "b", "b", "b"},
		{"promote, then demote", "b is promoted; a denies", "b", "b", "b"},
		{"there and back", "b is promoted; a denies; a is promoted; b denies", "a", "a", "a"},
		{"maintenance in a break", former + "a crashes; a enters maintenance", "c", "c", "c"},
		{"deregistered in a break", former + "a crashes; a deregisters", "c", "c", "c"},
		{"the rule is removed in a break", former + "a crashes; a has no rule", "c", "c", "c"},

		{"a failover in an outage", outage + "a crashes; b is promoted; a starts; a reports; b reports", "a/b", "b/a", "a/b"},
		{"the rival reports first", outage + "a crashes; b is promoted; a starts; b reports; a reports", "a/b", "b/a", "a/b"},
		{"and it stays", outage + "a crashes; b is promoted; a starts; b reports; a reports; a reports; b reports", "a/b", "b/a", "a/b"},
		{"the holder stays down", outage + "a crashes; b is promoted; b reports; a reports", "b", "b", "b"},
		{"the claim never broke", outage + "b is promoted; b reports; a reports", "a/b", "a/b", "a/b"},
		{"the promotion came before the outage", "b is promoted; " + outage + "a crashes; a starts; a reports; b reports", "a/b", "a/b", "a/b"},
		{"both only restart", outage + "a crashes; b crashes; b starts; a starts; b reports; a reports", "a/b", "a/b", "a/b"},
		{"a former primary is promoted unseen", "b starts; " + outage + "b denies; a crashes; b is promoted; a starts; a reports; b reports", "a/b", "b/a", "a/b"},
	} {
		for _, run := range []struct {
			level int
			old   bool
			want  string
		}{{6, false, c.atLevel6}, {6, true, c.atLevel6}, {7, false, c.want}, {7, true, c.ofOldAgents}} {
			agents := &roleAgents{state: New(), old: run.old, rules: map[string]catalog.TagRule{}, away: map[string]uint64{}}
			apply(t, agents.state, &command.SetLevel{Level: run.level})

			for step := range strings.SplitSeq("a crashes; a starts; b denies; c denies; "+c.script, "; ") {
				agents.play(t, step)
			}

			snap := agents.state.Snapshot()
			if got := primaries(snap); got != run.want {
				t.Errorf("%s, level %d, old agents: %t: the tag is at %q, want %q", c.name, run.level, run.old, got, run.want)
			}
			for release := catalog.LevelDigests; release <= catalog.Level; release++ {
				follower := NewFollower()
				followAsRelease(t, follower, agents.state, release)
				if follower.Snapshot().FeedDigest(release) != snap.FeedDigest(release) {
					t.Errorf("%s, level %d: a follower of level %d differs", c.name, run.level, release)
				}
			}
		}
	}
}

func TestAHolderOfLevel6KeepsItsPlaceAtLevel7(t *testing.T) {
	for script, want := range map[string]string{
		"a reports; b reports": "a/b", // its break from before the claim is no news
		"a crashes; a starts":  "a/b",
		"a denies":             "b",
		"c crashes; c starts; b denies; a crashes":    "",
		"a goes away; a crashes; a starts; a reports": "a/b",
	} {
		agents := &roleAgents{state: New(), rules: map[string]catalog.TagRule{}, away: map[string]uint64{}}
		apply(t, agents.state, &command.SetLevel{Level: 6})
		for _, step := range []string{"a crashes", "a starts", "b denies", "b is promoted"} {
			agents.play(t, step)
		}

		apply(t, agents.state, &command.SetLevel{Level: 7})
		for step := range strings.SplitSeq(script, "; ") {
			agents.play(t, step)
		}

		if got := primaries(agents.state.Snapshot()); got != want {
			t.Errorf("%s: the tag is at %q, want %q", script, got, want)
		}
	}
}

func TestALockMovesAnExclusiveTagAtOnce(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelBreaks})
	for _, node := range []string{"a", "b"} {
		apply(t, s, db(node, catalog.TagRule{Exclusive: true, Lock: "db/leader"}), tagStep(node+" opens a session"))
	}

	apply(t, s, tagStep("a locks"), tagStep("a unlocks"), tagStep("b locks"))

	if got := primaries(s.Snapshot()); got != "b" {
		t.Errorf("the tag is at %q, want it at the lock's holder", got)
	}
}
