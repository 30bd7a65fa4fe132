package local

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

var primaryCheck = catalog.TagCheckID("a", "primary")

// withPrimary returns the service "a" with the check "c", whose tag primary follows another check.
func withPrimary(check catalog.CheckDefinition) catalog.ServiceDefinition {
	def := svc("a", ttl("c"))
	def.Tags, def.Token = []string{"v1"}, "web"
	def.TagRules = []catalog.TagRuleDefinition{{Tag: "primary", Check: &check, Exclusive: true}}
	return def
}

func (b *fixture) setLevel(t *testing.T, level int) {
	t.Helper()
	_, err := b.replica.Apply(t.Context(), &command.SetLevel{Level: level})
	must(t, err)
}

// wantTags also requires that the instance passes, and that the catalog has no row for a tag's check.
func (b *fixture) wantTags(t *testing.T, want string) {
	t.Helper()
	snap := b.state.Snapshot()
	e := snap.EntryOf(snap.Instance("n1", "a"))
	if got := strings.Join(e.Instance.Tags, " "); got != want || e.Status() != catalog.Passing || len(e.Checks) != 1 {
		t.Errorf("tags %q, want %q; %s by %d checks", got, want, e.Status(), len(e.Checks))
	}
}

func TestATagFollowsItsCheck(t *testing.T) {
	withACLs(t, func(b *fixture, grant func(secret, rules string)) {
		b.setLevel(t, catalog.LevelTagRules)
		must(t, b.store.Register(withPrimary(ttl("")), false))
		for _, rules := range []string{writesWeb, ""} { // the node's token reports for a revoked one
			grant("web", rules)
			for _, step := range []struct {
				status catalog.Status
				tags   string
			}{{catalog.Critical, "v1"}, {catalog.Passing, "v1 primary"}, {catalog.Warning, "v1"}, {catalog.Passing, "v1 primary"}} {
				b.report(t, primaryCheck, step.status)
				b.wantTags(t, step.tags)
			}
			before := b.applied()
			if pause(10 * time.Minute); b.applied() != before || !b.store.ServiceSynced(b.state.Snapshot(), "a") {
				t.Errorf("%d writes while nothing changed", b.applied()-before)
			}
		}
		if got := summary(b.store); got != "a | c=p" {
			t.Errorf("the store lists %q", got)
		}
		must(t, b.store.Register(svc("a", ttl("c")), true)) // refused
		pause(soon)
		b.wantTags(t, "v1")
		if b.store.Check(primaryCheck) != nil {
			t.Error("the check outlives its rule")
		}
	})
}

func TestAClaimSurvivesOnlyAShortRestart(t *testing.T) {
	for _, c := range []struct {
		status  catalog.Status
		boot    string
		away    time.Duration
		failing bool
	}{
		{catalog.Passing, "boot1", time.Second, false},
		{catalog.Critical, "boot1", time.Second, true},
		{catalog.Passing, "boot1", 2 * time.Minute, true},
		{catalog.Passing, "boot2", time.Second, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			before := startProcess(t, t.TempDir(), "boot1")
			must(t, before.Register(withPrimary(tcp("")), false), before.Report(primaryCheck, health.Result{Status: c.status, Seen: time.Now()}))
			synctest.Wait()
			must(t, before.journal.Close())
			time.Sleep(c.away)
			after := startProcess(t, before.killed(t), c.boot)
			if after.SetGuard(&catalog.Guard{BrakePercent: 50}); after.Instance("a").TagRule("primary").Failing != c.failing {
				t.Errorf("%+v: the rules are %+v", c, after.Instance("a").TagRules)
			}
		})
	}
}

func TestOnlyRulesDefineTagChecks(t *testing.T) {
	s := open(t, "")
	must(t, s.Register(withPrimary(ttl("")), false))
	standalone := ttl(primaryCheck)
	standalone.ServiceID = "a"
	for n, err := range []error{s.RegisterCheck(standalone), s.Register(svc("a", standalone), false), s.DeregisterCheck(primaryCheck)} {
		if catalog.CodeOf(err) != catalog.Invalid {
			t.Errorf("call %d: %v", n, err)
		}
	}
}

func TestANewCheckIsPendingUntilItFails(t *testing.T) {
	for level, pending := range map[int]catalog.Condition{catalog.LevelRoles - 1: "", catalog.LevelRoles: health.Pending} {
		inBubble(t, func(*Config, *SyncConfig, *fixture) {}, func(b *fixture) {
			want := func(is catalog.Condition) {
				t.Helper()
				pause(5 * time.Second)
				before := b.applied()
				pause(10 * time.Minute)
				if c := b.state.Snapshot().Check("n1", "c"); c.Condition != is || b.applied() != before {
					t.Errorf("level %d: the condition is %q, want %q; %d needless writes", level, c.Condition, is, b.applied()-before)
				}
			}
			b.setLevel(t, level)
			must(t, b.store.Register(svc("a", ttl("c")), false))
			want(pending)
			must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Reply: catalog.Passing}))
			want(pending)
			b.report(t, "c", catalog.Critical)
			want("")
		})
	}
}

func TestARegistrationWithoutRulesKeepsThem(t *testing.T) {
	for name, c := range map[string]struct {
		tags          []string
		rules         []catalog.TagRuleDefinition
		replaceChecks bool
		kept          bool
	}{
		"read from the holder":      {tags: []string{"v1", "Primary"}, kept: true},
		"read from a replica":       {tags: []string{"v1"}, kept: true},
		"a tag would become fixed":  {tags: []string{"v1", "primary"}, replaceChecks: true, kept: true},
		"all checks are replaced":   {tags: []string{"v1"}, replaceChecks: true},
		"an empty list removes all": {tags: []string{"v1"}, rules: []catalog.TagRuleDefinition{}},
	} {
		dir := t.TempDir()
		s := open(t, dir)
		again := svc("a")
		again.Tags, again.TagRules = c.tags, c.rules
		must(t, s.Register(withPrimary(ttl("")), false), s.Register(again, c.replaceChecks))
		for _, s := range []*Store{s, open(t, dir)} {
			i := s.Instance("a")
			if strings.Join(i.Tags, " ") != "v1" || i.HasTagRule("primary") != c.kept || (s.Check(primaryCheck) != nil) != c.kept {
				t.Errorf("%s: tags %q, rules %+v, check %+v", name, i.Tags, i.TagRules, s.Check(primaryCheck))
			}
		}
	}
}
