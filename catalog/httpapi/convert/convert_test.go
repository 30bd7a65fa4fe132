package convert

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/httpapi/filter"
	"muster/catalog/pkg/decode"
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

// A program reads an external check, changes its interval, and writes it back. The check must keep its other settings.
func TestPrintedDefinitionKeepsEverySetting(t *testing.T) {
	notForObservers := []string{
		"Token", "Status", "Foreign", "Told",
		"OSService", "File", "MaxAge", "TTL", "Args", "AliasNode", "AliasService",
		"TLSCAFile", "TLSCertFile", "TLSKeyFile", "Pid", "PidFile",
	}

	for field := range reflect.TypeFor[catalog.CheckDefinition]().Fields() {
		if slices.Contains(notForObservers, field.Name) || field.Name == "Send" { // see TestSendIsHiddenAndKept
			continue
		}

		var stored, written catalog.CheckDefinition
		setNonZero(t, reflect.ValueOf(&stored).Elem().FieldByIndex(field.Index))
		if reflect.ValueOf(stored.Probe()).Elem().IsZero() {
			continue // the field never reaches the catalog
		}

		printed, err := json.Marshal(checkDefinition(&stored))
		if err != nil {
			t.Fatal(err)
		}

		if problems := decode.Decode("body", printed, &written, decode.Options{}); len(problems) > 0 {
			t.Errorf("%s is refused: %v", printed, problems)
		}
		if !reflect.DeepEqual(written, stored) {
			t.Errorf("%s is lost in %s", field.Name, printed)
		}
	}
}

// setNonZero gives a field the first sample that fits its type.
func setNonZero(t *testing.T, field reflect.Value) {
	t.Helper()
	for _, sample := range []string{`"x"`, `true`, `2`, `["x"]`, `{"X": ["x"]}`} {
		value := reflect.New(field.Type())
		if json.Unmarshal([]byte(sample), value.Interface()) == nil {
			field.Set(value.Elem())
			return
		}
	}
	t.Fatalf("no sample fits %s", field.Type())
}
