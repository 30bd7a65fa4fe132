package local

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

func withSinglePrimary() catalog.ServiceDefinition {
	def := withPrimary(ttl(""))
	def.TagRules[0].SinglePrimary = new(true)
	return def
}

// The status of the tag's check is critical throughout, so only the cause of its failure changes.
func TestTheServersHearWhyATagCheckFails(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		b.setLevel(t, catalog.Level)
		must(t, b.store.Register(withPrimary(ttl("")), false))

		for _, step := range []struct {
			results string
			denies  bool
		}{{"up silent", false}, {"denies", true}, {"silent", false}, {"denies", true}, {"down denies", false}} {
			reportAll(t, b.store, step.results, synctest.Wait)
			pause(soon)

			if got := b.state.Snapshot().Instance("n1", "a").TagRule("primary").Denies(); got != step.denies {
				t.Errorf("after %q, the catalog has a denial: %t", step.results, got)
			}
		}
	})
}

func TestAMissingTagCheckIsNoDenial(t *testing.T) {
	s := open(t, "")
	load(t, s, []catalog.ServiceDefinition{withSinglePrimary()})

	// A program registers the service again, which keeps the file's rule. Then the file goes, and takes the check along.
	must(t, s.Register(svc("a"), false))
	load(t, s, nil)

	rule := s.Instance("a").TagRule("primary")
	if s.Check(primaryCheck) != nil || !rule.Failing || rule.Denies() {
		t.Errorf("the rule is %+v, and must fail without counting as a replica's", rule)
	}
}

func TestARuleThatCannotBeRemovedIsNoDenial(t *testing.T) {
	withACLs(t, func(b *fixture, grant func(secret, rules string)) {
		b.setLevel(t, catalog.Level)
		grant("web", writesWeb)
		must(t, b.store.Register(withSinglePrimary(), false))
		b.report(t, primaryCheck, catalog.Passing)

		// The servers refuse the registration without the rule, so the node's token reports that the rule fails.
		grant("web", "")
		withoutRule := svc("a", ttl("c"))
		withoutRule.Token = "web"
		must(t, b.store.Register(withoutRule, true))
		pause(soon)

		if rule := b.state.Snapshot().Instance("n1", "a").TagRule("primary"); !rule.Failing || rule.Denies() {
			t.Errorf("the catalog has %+v, which must fail without counting as a replica's", rule)
		}
	})
}

// Every release reads the first value of a record, and refuses a field in it that it does not know.
func TestOlderReleasesCanReadARecordWithSinglePrimary(t *testing.T) {
	def := withSinglePrimary().Normalize()
	data, err := encodeRecord(record{Service: &def})
	must(t, err)

	_, body, _ := bytes.Cut(data, []byte("\n"))
	var first json.RawMessage
	must(t, json.NewDecoder(bytes.NewReader(body)).Decode(&first))
	if bytes.Contains(first, []byte("SinglePrimary")) {
		t.Errorf("the first value has the key:\n%s", first)
	}

	read, err := decodeRecord(data)
	must(t, err)
	if !read.Service.TagRules[0].HasSinglePrimary() {
		t.Error("this release loses the key")
	}
}

func TestWhoMayNeedSinglePrimary(t *testing.T) {
	withKey := func(id string, key *bool) catalog.ServiceDefinition {
		check := &catalog.CheckDefinition{Interval: time.Second, Redis: &catalog.DatabaseCheck{Role: catalog.RolePrimary}}
		rule := catalog.TagRuleDefinition{Tag: "primary", Exclusive: true, SinglePrimary: key, Check: check}
		return catalog.ServiceDefinition{ID: id, Name: "db", Port: 6379, TagRules: []catalog.TagRuleDefinition{rule}}
	}

	s := open(t, "")
	load(t, s, []catalog.ServiceDefinition{withKey("unsaid", nil), withKey("single", new(true)), withKey("equals", new(false))})
	if got := s.MayNeedSinglePrimary(); !slices.Equal(got, []string{"unsaid"}) {
		t.Errorf("got %q", got)
	}
}
