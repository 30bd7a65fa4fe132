package local

import (
	"reflect"
	"testing"

	"muster/catalog"
	"muster/catalog/internal/testfill"
)

// The tests of catalog/state exempt the options that Probe clears from the rules for replicated fields. That is right only
// as long as the agent sends no more of a definition than Probe returns.
func TestTheCatalogGetsOnlyWhatProbeReturns(t *testing.T) {
	var def catalog.CheckDefinition
	testfill.Fill(reflect.ValueOf(&def).Elem(), func() string { return "some text" })

	for _, tc := range []struct {
		name      string
		observers int
		want      func() *catalog.CheckDefinition
	}{
		{"a check that only its agent probes", 1, func() *catalog.CheckDefinition { return nil }},
		{"a check with observers", 3, def.Probe},
	} {
		def.Observers = tc.observers

		if got := checkRow("n1", &def, nil).Definition; !reflect.DeepEqual(got, tc.want()) {
			t.Errorf("%s: the row has the definition %+v, want %+v", tc.name, got, tc.want())
		}
	}
}
