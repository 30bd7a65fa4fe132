package config

import "testing"

// Some keys of a service are settings of the agent too.
func TestCutServiceFileShowsNoSettings(t *testing.T) {
	const text = `{"service":{"Name":"db","Locality":{"Region":"eu","Zone":"a"},"Ports":[{"Name":"main","Port":1}]}}`
	whole := outlineOf([]byte(text))
	for end := range len(text) {
		if outlineOf([]byte(text[:end])).mayHaveSettings(whole) {
			t.Errorf("%s may have settings", text[:end])
		}
	}
	if !outlineOf([]byte(`{"service":{"Name":"db","acl"`)).mayHaveSettings(whole) {
		t.Error("a setting that the whole file lacks does not count")
	}
}
