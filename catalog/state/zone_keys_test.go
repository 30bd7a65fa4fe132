package state

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/zonekeys"
)

func TestZoneKeys(t *testing.T) {
	secret := []byte("a private key")
	key := zonekeys.Key{Public: make([]byte, 64), Private: secret}
	set := zonekeys.New(key, zonekeys.DefaultHoldDown, time.Unix(1e9, 0).UTC())
	s := New()
	for i, step := range []struct {
		command command.Command
		ok      bool
		code    catalog.Code
		index   uint64 // of the set afterwards; 0: none
	}{
		{&command.SetZoneKeys{Keys: set}, false, catalog.Unavailable, 0},
		{&command.SetLevel{Level: 3}, true, "", 0},
		{&command.SetZoneKeys{Keys: &zonekeys.Set{HoldDown: time.Hour}}, false, catalog.Invalid, 0},
		{&command.SetZoneKeys{Keys: set}, true, "", 4},
		{&command.SetZoneKeys{Keys: set}, false, "", 4},
		{&command.SetZoneKeys{Keys: set, Index: 4}, true, "", 6},
		{&command.SetZoneKeys{Index: 4}, false, "", 6},
		{&command.SetZoneKeys{Index: 6}, true, "", 0},
		{&command.SetZoneKeys{Keys: set}, true, "", 9},
	} {
		encoded, err := command.Encode(step.command)
		if err != nil {
			t.Fatal(err)
		}
		command, err := command.Decode(encoded)
		if err != nil {
			t.Fatal(err)
		}
		res, err := s.Apply(uint64(i+1), command)
		if res.OK != step.ok || catalog.CodeOf(err) != step.code {
			t.Errorf("step %d: %v, %v; want %v, %s", i+1, res.OK, err, step.ok, step.code)
		}
		index := uint64(0)
		if now := s.Snapshot().ZoneKeySet(); now != nil {
			index = now.ModifyIndex
		}
		if index != step.index {
			t.Errorf("step %d: the set is that of %d, want %d", i+1, index, step.index)
		}
	}

	want := s.Snapshot().ZoneKeySet()
	var whole, feed bytes.Buffer
	if err := s.Snapshot().Persist(&whole); err != nil {
		t.Fatal(err)
	}
	if err := s.Snapshot().PersistDiscovery(&feed); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what string
		from *bytes.Buffer
		want *zonekeys.Set
	}{{"a snapshot", &whole, want}, {"the feed", &feed, nil}} {
		copied := New()
		if err := copied.Restore(c.from); err != nil {
			t.Fatal(err)
		}
		if got := copied.Snapshot().ZoneKeySet(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s has %v, want %v", c.what, got, c.want)
		}
	}
}
