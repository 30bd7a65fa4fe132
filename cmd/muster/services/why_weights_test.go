package services

import (
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestWhySaysWhenWeightsHaveNoEffect(t *testing.T) {
	instance := func(address string, weight int, in bool) api.ExplainedInstance {
		return api.ExplainedInstance{Addresses: []string{address}, Weight: &weight, In: in}
	}
	stable := instance("192.0.2.1", 10, true)
	smaller := instance("192.0.2.2", 3, true)
	canary := instance("192.0.2.2", 1, true)
	canary.Light = new(0.1)

	for _, tt := range []struct {
		name, recordType string
		other            api.ExplainedInstance
		limitedFrom      int
		want             bool
	}{
		{name: "a complete answer", recordType: "A", other: smaller, want: true},
		{name: "an answer that has drawn a light address", recordType: "A", other: canary},
		{name: "a limited answer", recordType: "A", other: smaller, limitedFrom: 3},
		{name: "SRV records have the weights", recordType: "SRV", other: smaller},
		{name: "equal weights", recordType: "A", other: instance("192.0.2.2", 10, true)},
		{name: "the other weight is out of DNS", recordType: "A", other: instance("192.0.2.2", 1, false)},
		{name: "a limit would not help on one address", recordType: "A", other: instance("192.0.2.1", 1, true)},
	} {
		name := api.ExplainedName{Of: tt.limitedFrom, Considered: []api.ExplainedInstance{stable, tt.other}}

		var out strings.Builder
		printExplanation(&out, &api.Explanation{Type: tt.recordType, Names: []api.ExplainedName{name}}, nil, false)
		if strings.Contains(out.String(), "no effect") != tt.want {
			t.Errorf("%s: want the remark: %t, got:\n%s", tt.name, tt.want, &out)
		}
	}
}

func TestWhyExplainsALightAddress(t *testing.T) {
	const why = "in only 10 % of the answers"

	for _, drawn := range []bool{true, false} {
		canary := api.ExplainedInstance{ID: "canary", Addresses: []string{"192.0.2.2"}, In: drawn, Light: new(0.1), Why: why}
		name := api.ExplainedName{Considered: []api.ExplainedInstance{canary}}

		var out strings.Builder
		printExplanation(&out, &api.Explanation{Type: "A", Names: []api.ExplainedName{name}}, nil, false)
		if !strings.Contains(out.String(), why) || !strings.Contains(out.String(), "a fifth of the highest weight") {
			t.Errorf("drawn=%t: the rule or the share is missing:\n%s", drawn, &out)
		}
	}
}

// The remark about glibc must not advise a limit because glibc prefers an address that most answers lack.
func TestLightAddressesAreNotSteady(t *testing.T) {
	records := []string{"web.service.consul. 0 IN A 192.0.2.1", "web.service.consul. 0 IN A 192.0.2.2"}
	instances := []api.ExplainedInstance{{Addresses: []string{"192.0.2.1"}}, {Addresses: []string{"192.0.2.2"}, Light: new(0.1)}}

	if got := steadyAddresses(records, instances); len(got) != 1 || got[0].String() != "192.0.2.1" {
		t.Errorf("got %v, want only 192.0.2.1", got)
	}
}
