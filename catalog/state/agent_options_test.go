package state

import (
	"reflect"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/internal/testfill"
	"muster/catalog/pkg/levels"
)

// An option of a check can stay at its agent, so that it never reaches the catalog. To mark an option in this way, clear
// it in [catalog.CheckDefinition.Probe]. "Options that stay at the agent" in DESIGN.md has the rules that these tests
// enforce.

// staysAtAgent reports whether a field of a struct is such an option.
func staysAtAgent(of reflect.Type, f reflect.StructField) bool {
	if of != reflect.TypeFor[catalog.CheckDefinition]() {
		return false
	}

	// Probe also clears fields such as Name, but only because the check's row has them already.
	if _, isInRow := reflect.TypeFor[catalog.Check]().FieldByName(f.Name); isInRow {
		return false
	}

	return reflect.ValueOf(fullCheckDefinition().Probe()).Elem().FieldByIndex(f.Index).IsZero()
}

// fullCheckDefinition returns a definition in which every field is set.
func fullCheckDefinition() *catalog.CheckDefinition {
	def := new(catalog.CheckDefinition)
	testfill.Fill(reflect.ValueOf(def).Elem(), func() string { return "some text" })
	return def
}

// agentOptions returns the fields that stay at the agent.
func agentOptions() []reflect.StructField {
	of := reflect.TypeFor[catalog.CheckDefinition]()
	return slices.DeleteFunc(slices.Collect(of.Fields()), func(f reflect.StructField) bool { return !staysAtAgent(of, f) })
}

// checkWithOnly returns a definition in which only one field is set.
func checkWithOnly(f reflect.StructField) *catalog.CheckDefinition {
	def := new(catalog.CheckDefinition)
	value := reflect.ValueOf(fullCheckDefinition()).Elem().FieldByIndex(f.Index)
	reflect.ValueOf(def).Elem().FieldByIndex(f.Index).Set(value)
	return def
}

func TestObserversRefuseOptionsThatStayAtTheAgent(t *testing.T) {
	for _, f := range agentOptions() {
		if len(checkWithOnly(f).ValidateObserved()) == 0 {
			t.Errorf("observers never get %s, and would silently probe without it: refuse it in ValidateObserved", f.Name)
		}
	}
}

func TestOptionsWithoutALevelWorkOnlyInFiles(t *testing.T) {
	for _, f := range agentOptions() {
		if levels.Of(f) == 0 && checkWithOnly(f).WhyOnlyInFiles() == "" {
			t.Errorf("after a rollback, the agent could not read a saved registration with %s: "+
				"refuse it in WhyOnlyInFiles, or give it a level", f.Name)
		}
	}
}
