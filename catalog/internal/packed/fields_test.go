package packed

import (
	"encoding/json"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/internal/testfill"
)

// Packing preserves any value in any field, because other releases' logs and forged ones may hold anything.
func TestPackingRoundTrip(t *testing.T) {
	t.Run("nodes", rapid.MakeCheck(roundTrips(PackNode, UnpackNode)))
	t.Run("instances", rapid.MakeCheck(roundTrips(PackInstance, UnpackInstance)))
	t.Run("checks", rapid.MakeCheck(roundTrips(PackCheck, UnpackCheck)))
}

func roundTrips[T, P any](pack func(*T) P, unpack func(P) *T) func(*rapid.T) {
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

// This fails for a new field that packing omits.
func TestEveryFieldIsPacked(t *testing.T) {
	for _, pair := range []struct{ want, got any }{
		{filledRow[catalog.Node](), UnpackNode(PackNode(filledRow[catalog.Node]()))},
		{filledRow[catalog.Instance](), UnpackInstance(PackInstance(filledRow[catalog.Instance]()))},
		{filledRow[catalog.Check](), UnpackCheck(PackCheck(filledRow[catalog.Check]()))},
	} {
		if !reflect.DeepEqual(pair.got, pair.want) {
			t.Errorf("%+v\nbecame\n%+v", pair.want, pair.got)
		}
	}
}

// filledRow returns a row without zero fields.
func filledRow[T any]() *T {
	row := new(T)
	testfill.Fill(reflect.ValueOf(row).Elem(), func() string { return "some text" })
	return row
}
