package state

import (
	"bytes"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestGuardsCountAnAddedCheck(t *testing.T) {
	const healthy = "new a b c; pass a b c; "
	for _, c := range []struct {
		name                string
		level               int
		guard, script, want string
	}{
		{"a second check", 7, "brake", healthy + "add a b c", "brake 2/3, a fell, b fell, c fell"},
		{"a check of the node", 7, "brake", healthy + "node-add a b c", "brake 2/3, a fell, b fell, c fell"},
		{"one instance is no mass failure", 7, "brake", healthy + "add a", "a fell"},
		{"it adds to other failures", 7, "brake", healthy + "fail a; add b", "brake 2/3, a fell, b fell"},
		{"the last to pass", 7, "last", healthy + "add a b c; forget a b c", "a fell, b fell, c fell"},
		{"a warning has passed", 7, "last", "new a; warn a; add a", "a fell"},
		{"it replaces the old check", 7, "last", healthy + "add a; drop-first a", "a fell"},
		{"the new check passes", 7, "brake", healthy + "add a b c; pass-added a b c", ""},
		{"the rollout is taken back", 7, "brake", healthy + "add a b c; drop-added a b c", ""},
		{"a kept instance needs no slow start", 7, "brake and slow", healthy + "ramp10 c; add a b; pass-added a", "brake 2/3, b fell"},
		{"the first check has never passed", 7, "brake", "new a b c; add a b c; node-add a b c", ""},
		{"it passes only after the second was added", 7, "brake", "new a b c; add a b c; pass a b c", ""},
		{"the first check of an instance", 7, "brake", "bare a b c; add a b c", ""},
		{"the first check of an instance and its node", 7, "brake", "bare a b c; node-add a b c", ""},
		{"a check of the node does not prove the program", 7, "brake", "bare a b c; disk a b c; add a b c", ""},
		{"an instance that only its node's checks judge", 7, "last", "bare a; disk a; node-add a", "a fell"},
		{"a new instance, check by check in one entry", 7, "last", "new-in-parts a", ""},
		{"an old failure is not renewed", 7, "brake", healthy + "fail a; forget a; add a", ""},
		{"an instance in maintenance", 7, "brake", healthy + "maint a b c; add a b c", ""},
		{"a guard without failures", 7, "all", healthy + "add a b c", ""},
		{"beside older servers", 6, "brake", healthy + "add a b; node-add c", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := New()
			apply(t, s, &command.SetLevel{Level: c.level})
			guardScript(t, s, guardsByName[c.guard], c.script)
			f := &follower{source: s, follower: NewFollower(), changes: s.Changes()}
			f.catchUp(t)

			if got := guardsOf(s.Snapshot()); got != c.want {
				t.Errorf("the server has %q, want %q", got, c.want)
			}
			if !bytes.Equal(discovery(t, f.follower.Snapshot()), discovery(t, s.Snapshot())) {
				t.Errorf("the follower differs, and has %q", guardsOf(f.follower.Snapshot()))
			}
			for who, at := range map[string]*State{"server": s, "follower": f.follower} {
				changes, _, _ := at.Changes().Since(0)
				if strings.Contains(c.want, "fell") && Derivable(changes, 6) {
					t.Errorf("the %s sends the change to followers that lack its rule", who)
				}
			}
		})
	}
}

func TestSenderCannotProveAnInstance(t *testing.T) {
	for _, level := range []int{6, 7} {
		s := New()
		apply(t, s, &command.SetLevel{Level: level})
		guardScript(t, s, guardsByName["last"], "new a")
		apply(t, s, &command.Register{Node: catalog.Node{Name: "a"}, SkipNodeUpdate: true, Proven: []string{"web"}})

		if got := guardsOf(s.Snapshot()); got != "" {
			t.Errorf("level %d: an instance that never passed has %q", level, got)
		}
	}
}

// Without servers, an agent announces only that a check of the instance or of its node fails.
func TestOverlayCountsAnAddedCheck(t *testing.T) {
	for _, c := range []struct {
		name, script string
		kind         ExclusionKind
		want         string
	}{
		{"a check of an instance that has passed", "new a; pass a", Failed, "a fell"},
		{"a check of its node", "new a; pass a", NodeFailed, "a fell"},
		{"the first check of an instance", "bare a; disk a", Failed, ""},
		{"the first check of an instance and its node", "bare a", NodeFailed, ""},
		{"an instance that only its node's checks judge", "bare a; disk a", NodeFailed, "a fell"},
		{"a dead host needs no check", "bare a", HostDown, "a fell"},
	} {
		s := New()
		guardScript(t, s, guardsByName["last"], c.script)
		o := NewOverlay(s)
		o.Set([]Exclusion{{Node: "a", ID: "web", Kind: c.kind}})

		if got := guardsOf(o.Snapshot()); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		if o.Snapshot().Entries("web")[0].Status() != catalog.Critical {
			t.Errorf("%s: the instance is not critical", c.name)
		}
	}
}
