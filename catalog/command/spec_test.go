package command

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"
)

func TestAllHasEveryCommand(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared, listed []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(\w+)\) Spec\(\) Spec`).FindAllStringSubmatch(string(text), -1) {
			declared = append(declared, m[1])
		}
	}
	for _, c := range All() {
		listed = append(listed, reflect.TypeOf(c).Elem().Name())
		if other := newCommand(c.Spec().kind); reflect.TypeOf(other) != reflect.TypeOf(c) {
			t.Errorf("%T has the kind of %T", c, other)
		}
	}
	slices.Sort(declared)
	slices.Sort(listed)
	if !slices.Equal(declared, listed) {
		t.Errorf("All lists\n%v, want\n%v", listed, declared)
	}
}

// A released command keeps its kind and level. Any other command needs a level that no release has.
func TestKindsAndLevels(t *testing.T) {
	released := []map[string]kind{
		0: {
			"Register": 1, "Deregister": 2, "SetStatus": 3, "SetKey": 4, "DeleteKey": 5, "Batch": 6, "Once": 7,
			"SetAutopilot": 8, "SetLineage": 9, "Observe": 10, "SetLevel": 11, "CreateSession": 20, "DestroySession": 21,
			"EndDelays": 22, "Txn": 23, "AdvanceTransitions": 30, "LiftBrake": 31, "FireEvent": 40,
			"SetPreparedQuery": 41, "DeletePreparedQuery": 42, "UpdateCoordinates": 50,
		},
		2: {"SetDatacenters": 60, "SetFailover": 61, "ChangeACL": 62},
		3: {
			"SetZone": 70, "RaiseSerial": 71, "SetTSIGKey": 75, "DeleteTSIGKey": 76, "ChangeRecords": 77,
			"DropRecords": 78, "SetZoneKeys": 80,
		},
		4:  {"ChangeEnrolment": 90},
		5:  {"SetHold": 35, "LiftHold": 36, "ChangeLogins": 67, "CopyACL": 68},
		6:  {"GrantTag": 33},
		7:  {}, // it adds only rules and fields
		8:  {}, // it adds only rules and fields
		9:  {}, // it adds only rules and fields
		10: {"ForcePrimary": 34},
	}
	for _, c := range All() {
		name, level := reflect.TypeOf(c).Elem().Name(), c.Spec().Feature.level
		if level < len(released) && released[level][name] != c.Spec().kind {
			t.Errorf("level %d was released without a %s of kind %d", level, name, c.Spec().kind)
		}
		wrapped := &Once{Command: &Batch{Commands: []Command{c}}}
		if RequireLevel(wrapped, level) != nil || RequireLevel(wrapped, level-1) == nil {
			t.Errorf("%s in a batch does not need exactly level %d", name, level)
		}
	}
}
