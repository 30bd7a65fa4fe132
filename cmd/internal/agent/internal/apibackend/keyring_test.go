package apibackend

import (
	"slices"
	"testing"

	"muster/catalog/enrolment"
	"muster/consensus/gossip"
)

func TestKeyExceptions(t *testing.T) {
	inLAN := func(name string, status gossip.Status) []gossip.Member {
		return []gossip.Member{{Name: name, Datacenter: "dc1", Status: status}}
	}
	inWAN := func(name, datacenter string, status gossip.Status) []gossip.Member {
		return []gossip.Member{{Name: name + "." + datacenter, Datacenter: datacenter, Status: status}}
	}
	stolen, web := []string{"stolen"}, []string{"web"}

	for _, tc := range []struct {
		name            string
		lan, wan        []gossip.Member
		revoked, failed []string
	}{
		{name: "a live host is no exception", lan: inLAN("web", gossip.Alive)},
		{name: "nor is one that has left", lan: inLAN("web", gossip.Left)},
		{name: "a failed host misses the key", lan: inLAN("web", gossip.Failed), failed: web},
		{name: "so does one that is known only from disk", lan: []gossip.Member{{Name: "web", Status: gossip.Alive, Remembered: true}}, failed: web},
		{name: "a revoked host that is alive would get it", lan: inLAN("stolen", gossip.Alive), revoked: stolen},
		{name: "also after a force-leave, while it still answers", lan: inLAN("stolen", gossip.Leaving), revoked: stolen},
		{name: "a revoked host that has failed is meant to miss it", lan: inLAN("stolen", gossip.Failed)},
		{name: "unless it is alive in the WAN pool", lan: inLAN("stolen", gossip.Failed), wan: inWAN("stolen", "dc1", gossip.Alive), revoked: stolen},
		{name: "one in both pools is named once", lan: inLAN("stolen", gossip.Alive), wan: inWAN("stolen", "dc1", gossip.Alive), revoked: stolen},
		{name: "another datacenter may use the same name", wan: inWAN("stolen", "dc2", gossip.Alive)},
	} {
		got := exceptionsAmong(tc.lan, tc.wan, "dc1", func(node string) bool { return node == "stolen" })
		if !slices.Equal(got.Revoked, tc.revoked) || !slices.Equal(got.Failed, tc.failed) {
			t.Errorf("%s: revoked %q and failed %q, want %q and %q", tc.name, got.Revoked, got.Failed, tc.revoked, tc.failed)
		}
	}
}

func TestEnrolledHostsThatMissAKey(t *testing.T) {
	web := enrolment.Host{Node: "web"}

	for _, tc := range []struct {
		name   string
		host   enrolment.Host
		lan    []gossip.Member
		absent bool
	}{
		{"a host that has left", web, []gossip.Member{{Name: "web", Status: gossip.Left}}, true},
		{"a host that has not started, or that gossip has forgotten", web, nil, true},
		{"a live host, however its name is spelt", web, []gossip.Member{{Name: "WEB", Status: gossip.Alive}}, false},
		{"a failed host is named as a member already", web, []gossip.Member{{Name: "web", Status: gossip.Failed}}, false},
		{"a revoked host is meant to miss it", enrolment.Host{Node: "web", Revoked: true}, nil, false},
	} {
		got := absentHosts([]*enrolment.Host{&tc.host}, tc.lan)
		if slices.Contains(got, "web") != tc.absent {
			t.Errorf("%s: got %q, want it named: %t", tc.name, got, tc.absent)
		}
	}
}
