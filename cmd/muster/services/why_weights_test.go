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
	canary := instance("192.0.2.2", 1, true)

	for _, tt := range []struct {
		name, recordType string
		other            api.ExplainedInstance
		limitedFrom      int
		want             bool
	}{
		{name: "a complete answer", recordType: "A", other: canary, want: true},
		{name: "a limited answer", recordType: "A", other: canary, limitedFrom: 3},
		{name: "SRV records have the weights", recordType: "SRV", other: canary},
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
