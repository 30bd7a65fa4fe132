package convert

import (
	"reflect"
	"testing"

	"muster/catalog"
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

// The API shows the target of every kind of check that other agents can probe.
func TestDefinitionShowsEveryRemoteKind(t *testing.T) {
	shown := 0
	for field := range reflect.TypeFor[catalog.CheckDefinition]().Fields() {
		if field.Type.Kind() != reflect.String {
			continue
		}
		var d catalog.CheckDefinition
		reflect.ValueOf(&d).Elem().FieldByIndex(field.Index).SetString("x")
		if d.Kind() == catalog.KindNone || len(d.ValidateObserved()) > 0 {
			continue
		}
		if shown++; reflect.ValueOf(checkDefinition(&d)).IsZero() {
			t.Errorf("api.CheckDefinition or checkDefinition lacks %s", field.Name)
		}
	}
	if shown == 0 {
		t.Error("no kind was found")
	}
}
