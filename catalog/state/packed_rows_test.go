package state

import (
	"encoding/json"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/internal/testfill"
)

// TestRowsComeBackFromPacking packs rows with anything in any field, as logs of other versions and forged ones may have it.
func TestRowsComeBackFromPacking(t *testing.T) {
	t.Run("nodes", rapid.MakeCheck(comesBack(packNode, unpackNode)))
	t.Run("instances", rapid.MakeCheck(comesBack(packInstance, unpackInstance)))
	t.Run("checks", rapid.MakeCheck(comesBack(packCheck, unpackCheck)))
}

func comesBack[T, P any](pack func(*T) P, unpack func(P) *T) func(*rapid.T) {
	return func(t *rapid.T) {
		want := rapid.Make[T]().Draw(t, "row")
		if i, is := any(&want).(*catalog.Instance); is && i.Mesh != nil {
			i.Mesh.Proxy, i.Mesh.Connect = json.RawMessage(`{"a":1}`), nil
		}
		got := unpack(pack(&want))
		if asJSON(t, got) != asJSON(t, &want) {
			t.Fatalf("%s\nbecame\n%s", asJSON(t, &want), asJSON(t, got))
		}
	}
}

func asJSON(t *rapid.T, row any) string {
	body, err := json.Marshal(row)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// TestEveryFieldIsPacked fails for a field that was added to a row and is not packed with it.
func TestEveryFieldIsPacked(t *testing.T) {
	for _, pair := range []struct{ want, got any }{
		{filledRow[catalog.Node](), unpackNode(packNode(filledRow[catalog.Node]()))},
		{filledRow[catalog.Instance](), unpackInstance(packInstance(filledRow[catalog.Instance]()))},
		{filledRow[catalog.Check](), unpackCheck(packCheck(filledRow[catalog.Check]()))},
	} {
		if !reflect.DeepEqual(pair.got, pair.want) {
			t.Errorf("%+v\nbecame\n%+v", pair.want, pair.got)
		}
	}
}

// filledRow returns a row of which no field is zero.
func filledRow[T any]() *T {
	row := new(T)
	testfill.Fill(reflect.ValueOf(row).Elem(), func() string { return "some text" })
	return row
}
