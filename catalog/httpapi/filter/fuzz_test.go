package filter_test

import (
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/filter"
)

// FuzzFilter checks that compiling and evaluating an expression never panics.
func FuzzFilter(f *testing.F) {
	for _, text := range []string{
		`Node.Node == "a" and not Checks.Status != "critical" or "x" in Service.Tags`,
		`any Checks as i, c { c.Status matches "^p" and i == 0 }`,
		`Service.TaggedAddresses["lan"].Port == 80`, "\"\" == `a`", `"/Node/Node" is empty`, `Checks[0].Status is nil`,
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keep, err := filter.New(text, sample)
		if err != nil {
			if catalog.CodeOf(err) != catalog.Invalid {
				t.Errorf("%q: %v", text, err)
			}
			return
		}
		if _, err := keep.Only([]*api.ServiceEntry{filterRow()}); err != nil && catalog.CodeOf(err) != catalog.Invalid {
			t.Errorf("%q: %v", text, err)
		}
	})
}
