package state

import (
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

var guardsByName = map[string]*catalog.Guard{
	"brake":          {BrakePercent: 50},
	"last":           {WhenAllCritical: catalog.AnswerLastPassing},
	"all":            {WhenAllCritical: catalog.AnswerAll},
	"brake and last": {BrakePercent: 50, WhenAllCritical: catalog.AnswerLastPassing},
	"brake and slow": {BrakePercent: 50, SlowStart: time.Minute},
}

// Each script starts with the passing instances a, b and c. The server starts from its snapshot before the last step.
func TestEndOfAHoldRestoresWhatAGuardKept(t *testing.T) {
	for _, c := range []struct {
		name                string
		level               int
		guard, script, want string
	}{
		{"the last to pass", 6, "last", "fail a; forget a; fail b c; hold web; unhold web", "b fell, c fell"},
		{"a brake", 6, "brake", "fail b c; hold web; unhold web", "brake 2/3, b fell, c fell"},
		{"a brake below its threshold", 6, "brake", "fail a b; pass a; hold b; unhold b", "brake 1/3, b fell"},
		{"the hold releases the brake", 6, "brake", "fail a b; hold a b", ""},
		{"the service has grown", 6, "brake", "fail a b; pass a; hold b; new d; pass d; unhold b", "b fell"},
		{"another hold remains", 6, "last", "fail a b c; hold a web; unhold a", ""},
		{"the later hold ends last", 6, "last", "fail a b c; hold a web; unhold a; unhold web", "a fell, b fell, c fell"},
		{"it has recovered", 6, "brake and slow", "ramp10 c; fail a b; hold a b; pass a; unhold a", "a ramp 0"},
		{"it is in maintenance", 6, "last", "fail a b c; hold web; maint a; unhold web", "b fell, c fell"},
		{"no guard kept it", 6, "last", "fail a; hold a; unhold a", ""},
		{"the brake was lifted", 6, "brake", "fail a b; lift; hold web; unhold web", ""},
		{"the brake is lifted during the hold", 6, "brake", "fail a b c; hold a; lift; pass b c; unhold a", ""},
		{"a lifted brake leaves the other guard", 6, "brake and last", "fail a b c; hold a; lift; gone b c; unhold a", "a fell"},
		{"it recovers and fails alone", 6, "brake", "fail a b c; hold web; pass a b c; fail a; unhold web", ""},
		{"its node recovers", 6, "brake", "node-pass a b; node-fail a b; hold web; node-pass a b; fail a; unhold web", ""},
		{"only one of its checks recovers", 6, "brake", "fail b c; hold web; node-fail b; pass b; unhold web", "brake 2/3, b fell, c fell"},
		{"maintenance has ended the failure", 6, "last", "fail a b c; hold web; maint a; unmaint a; unhold web", "b fell, c fell"},
		{"the healthy one comes last", 6, "brake", "fail a b; hold web; unhold web", "brake 2/3, a fell, b fell"},
		{"it fails during the hold", 6, "brake", "hold web; fail a b c; unhold web", ""},
		{"beside older servers", 5, "last", "fail a b c; hold web; unhold web", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, guard := New(), guardsByName[c.guard]
			apply(t, s, &command.SetLevel{Level: c.level})
			last := strings.LastIndex(c.script, ";")
			guardScript(t, s, guard, "new a b c; pass a b c; "+c.script[:last])
			restarted := restoredFrom(t, s)
			guardScript(t, s, guard, c.script[last+1:])
			guardScript(t, restarted, guard, c.script[last+1:])
			f := &follower{source: s, follower: NewFollower(), changes: s.Changes()}
			f.catchUp(t)
			for who, at := range map[string]*State{"server": s, "restarted server": restarted, "follower": f.follower} {
				if got := guardsOf(at.Snapshot()); got != c.want {
					t.Errorf("the %s has %q, want %q", who, got, c.want)
				}
				changes, _, _ := at.Changes().Since(at.Applied() - 1)
				if got, want := Derivable(changes, 5), !strings.Contains(c.want, "fell"); got != want {
					t.Errorf("the %s sends the change to older followers: %t, want %t", who, got, want)
				}
			}
		})
	}
}

func TestHoldNeedsForceForWhatAGuardKeeps(t *testing.T) {
	for _, c := range []struct {
		level               int
		guard, script, hold string
		kept, keptAfter     int
		want                catalog.Code
	}{
		{6, "all", "fail a b c", "web", 3, 0, catalog.Conflict},
		{6, "all", "fail a b c", "a", 3, 2, ""},
		{6, "all", "fail a b", "c", 0, 2, catalog.Conflict}, // only critical ones would be left
		{6, "last", "fail a b; forget a b; fail c", "c", 1, 0, catalog.Conflict},
		{6, "last", "fail a b; forget a b; fail c", "a", 1, 1, ""},
		{6, "brake", "fail a b c", "web", 3, 0, catalog.Conflict},
		{6, "brake", "fail a b c; lift", "web", 0, 0, ""},
		{6, "brake", "fail a b; new d e; pass d e", "a", 2, 0, ""}, // the brake ends
		{5, "all", "fail a b c", "web", 3, 0, ""},
	} {
		s, selection := New(), nodeOrWeb(c.hold)
		apply(t, s, &command.SetLevel{Level: c.level})
		guardScript(t, s, guardsByName[c.guard], "new a b c; pass a b c; "+c.script)
		effect := s.Snapshot().HoldEffects(&selection)[0]
		_, err := s.Apply(s.Applied()+1, &command.SetHold{Hold: catalog.Hold{Selection: selection}})
		if catalog.CodeOf(err) != c.want || effect.Kept != c.kept || effect.KeptAfter != c.keptAfter {
			t.Errorf("%+v: got %v, and the preview %+v", c, err, effect)
		}
		apply(t, s, holdOn(selection))
		if got := s.Snapshot().Census().Services[0].InDNS; got != effect.Left+effect.KeptAfter {
			t.Errorf("%+v: %d instances are in DNS, after the preview %+v", c, got, effect)
		}
	}
}

func TestPreviewNamesRoles(t *testing.T) {
	for script, want := range map[string]string{
		"a claims":                              "primary",
		"a claims; b claims":                    "primary",
		"b claims; a claims":                    "",
		"a claims; a resigns":                   "",
		"a passes; b passes":                    "",
		"a follows; a opens a session; a locks": "primary",
	} {
		s := New()
		apply(t, s, &command.SetLevel{Level: catalog.Level})
		for step := range strings.SplitSeq(script, "; ") {
			apply(t, s, tagStep(step))
		}
		if got := s.Snapshot().HoldEffects(&catalog.Selection{Node: "a"})[0].Roles; strings.Join(got, " ") != want {
			t.Errorf("%s: a hold on a names %q, want %q", script, got, want)
		}
	}
}
