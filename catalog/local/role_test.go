package local

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// reportAll reports results such as "up denies passes", each a second after the last. It calls before ahead of each.
func reportAll(t *testing.T, s *Store, script string, before func()) {
	t.Helper()
	results := map[string]struct {
		check string
		health.Result
	}{
		"denies":   {primaryCheck, health.Result{Status: catalog.Critical, Reply: catalog.Critical}},
		"silent":   {primaryCheck, health.Result{Status: catalog.Critical}},
		"nearly":   {primaryCheck, health.Result{Status: catalog.Critical, Reply: catalog.Passing}},
		"still":    {primaryCheck, health.Result{Status: catalog.Passing}},
		"passes":   {primaryCheck, health.Result{Status: catalog.Passing, Reply: catalog.Passing}},
		"restarts": {primaryCheck, health.Result{Status: catalog.Passing, Reply: catalog.Passing, Restarted: true}},
		"down":     {"c", health.Result{Status: catalog.Critical}},
		"up":       {"c", health.Result{Status: catalog.Passing, Reply: catalog.Passing}},
	}

	for word := range strings.FieldsSeq(script) {
		time.Sleep(time.Second)
		before()

		r := results[word]
		r.Seen = time.Now()
		must(t, s.Report(r.check, r.Result))
	}
}

// The check starts at index 10, and the index grows by one before each result.
func TestWhatAnAgentReportsOfARole(t *testing.T) {
	for script, want := range map[string]catalog.TagRule{
		// Only a denial leads to a promotion.
		"up denies passes":               {PassedIndex: 10, Promoted: true, DeniedIndex: 12},
		"up denies nearly passes passes": {PassedIndex: 10, Promoted: true, DeniedIndex: 12},
		"up silent denies denies passes": {PassedIndex: 10, Promoted: true, DeniedIndex: 14},
		"up passes":                      {PassedIndex: 10},
		"up denies restarts":             {PassedIndex: 10},
		"up denies silent nearly passes": {PassedIndex: 10},
		"up denies down up passes":       {PassedIndex: 10},
		"down denies passes up passes":   {PassedIndex: 10},

		// A break dates from the last pass, and is remembered.
		"up":                             {PassedIndex: 10, Failing: true, Down: true},
		"up passes passes silent":        {PassedIndex: 13, Failing: true, Down: true},
		"up passes still still silent":   {PassedIndex: 12, Failing: true, Down: true},
		"up passes denies denies":        {PassedIndex: 12, Failing: true},
		"up passes down denies":          {PassedIndex: 12, Failing: true, Down: true},
		"up denies passes restarts":      {PassedIndex: 13},
		"up denies passes silent passes": {PassedIndex: 13},
	} {
		synctest.Test(t, func(t *testing.T) {
			index := uint64(10)
			s := open(t, "", func(c *Config) { c.CopyIndex = func() uint64 { return index } })
			must(t, s.Register(withPrimary(ttl("")), false))

			reportAll(t, s, script, func() { index++ })

			if got := withReport(catalog.TagRule{}, s.Instance("a").TagRule("primary")); got != want {
				t.Errorf("%s: %+v, want %+v", script, got, want)
			}
		})
	}
}

func TestWhatARestartedAgentReportsOfARole(t *testing.T) {
	for name, c := range map[string]struct {
		boot string
		want catalog.TagRule
	}{
		"a short restart keeps the promotion": {"boot1", catalog.TagRule{PassedIndex: 10, Promoted: true, DeniedIndex: 10}},
		"a reboot is a break":                 {"boot2", catalog.TagRule{PassedIndex: 20}},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := func(dir, boot string, index uint64) *process {
				return startProcess(t, dir, boot, func(c *Config) { c.CopyIndex = func() uint64 { return index } })
			}

			before := start(t.TempDir(), "boot1", 10)
			must(t, before.Register(withPrimary(tcp("")), false))
			reportAll(t, before.Store, "up denies passes", func() {})
			synctest.Wait()
			must(t, before.journal.Close())

			after := start(before.killed(t), c.boot, 20)
			reportAll(t, after.Store, "passes", func() {})

			if got := withReport(catalog.TagRule{}, after.Instance("a").TagRule("primary")); got != c.want {
				t.Errorf("%s: %+v, want %+v", name, got, c.want)
			}
		})
	}
}

func TestTheServersHearOnceOfABreakThatTheyMissed(t *testing.T) {
	for level, wantNewClaim := range map[int]bool{catalog.LevelBreaks - 1: false, catalog.LevelBreaks: true} {
		inBubble(t, func(c *Config, _ *SyncConfig, b *fixture) { c.CopyIndex = b.state.Applied }, func(b *fixture) {
			claim := func() uint64 { return b.state.Snapshot().Instance("n1", "a").TagRule("primary").ClaimIndex }
			b.setLevel(t, level)
			must(t, b.store.Register(withPrimary(ttl("")), false))
			reportAll(t, b.store, "up passes passes passes", synctest.Wait)
			pause(soon)
			first := claim()

			reportAll(t, b.store, "restarts", func() {})
			pause(soon)

			written := b.applied()
			pause(10 * time.Minute)
			b.wantTags(t, "v1 primary")
			if isNew := claim() != first; isNew != wantNewClaim || b.applied() != written {
				t.Errorf("level %d: the claim is new: %t; %d needless writes", level, isNew, b.applied()-written)
			}
		})
	}
}
