package convert

import (
	"testing"

	"muster/catalog/httpapi/filter"
)

// Valid selectors must compile against each sample.
func TestFilterSamples(t *testing.T) {
	_, node := filter.New(`Meta.rack == a and Node == n1`, SampleNode)
	_, flat := filter.New(`ServiceTags contains "a" and NodeMeta.rack == b and ServiceProxy.Mode == ""`, SampleCatalogService)
	_, service := filter.New(`Tags contains "a" and Meta.x == b and TaggedAddresses["lan"].Port == 80`, SampleService)
	_, check := filter.New(`ServiceTags contains "a" and Status == "passing"`, SampleCheck)
	for name, err := range map[string]error{"node": node, "flat": flat, "service": service, "check": check} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
