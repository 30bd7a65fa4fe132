package state

import (
	"bytes"
	"reflect"
	"strconv"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/zonekeys"
)

const tsigSecret = "0123456789abcdef0123456789abcdef"

func tsigKey(name string, names ...string) dynamic.Key {
	return dynamic.Key{Name: name, Algorithm: "hmac-sha256", Secret: dynamic.Secret(tsigSecret), Names: names}
}

func atLevelDNS(t *testing.T) *State {
	t.Helper()
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelDNS, Lineage: catalog.Lineage{1}})
	return s
}

func TestTSIGKeys(t *testing.T) {
	s := atLevelDNS(t)
	apply(t, s, &command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")}, &command.SetTSIGKey{Key: tsigKey("acme", "_acme-challenge.*")})
	created := s.Snapshot().TSIGKey("DHCP.").CreateIndex
	apply(t, s, &command.SetTSIGKey{Key: dynamic.Key{Name: "dhcp", Names: []string{"*.lan"}, Lifetime: time.Hour}, Update: true})
	k := s.Snapshot().TSIGKey("dhcp")
	if string(k.Secret) != tsigSecret || k.Algorithm != "hmac-sha256" || k.Lifetime != time.Hour || k.CreateIndex != created || k.ModifyIndex <= created {
		t.Errorf("the changed key is %+v", *k)
	}
	apply(t, s, &command.SetTSIGKey{Key: dynamic.Key{Name: "dhcp", Algorithm: "hmac-sha512", Names: []string{"*.lan"}}, Update: true})
	if k := s.Snapshot().TSIGKey("dhcp"); string(k.Secret) != tsigSecret || k.Algorithm != "hmac-sha512" {
		t.Errorf("with another algorithm the key is %+v", *k)
	}
	for name, tt := range map[string]struct {
		command command.Command
		want    catalog.Code
	}{
		"a second one":    {&command.SetTSIGKey{Key: tsigKey("dhcp", "*")}, catalog.Conflict},
		"none to change":  {&command.SetTSIGKey{Key: tsigKey("other", "*"), Update: true}, catalog.NotFound},
		"none to delete":  {&command.DeleteTSIGKey{Name: "other"}, catalog.NotFound},
		"a bad algorithm": {&command.SetTSIGKey{Key: dynamic.Key{Name: "x", Secret: make(dynamic.Secret, 32), Names: []string{"*"}}}, catalog.Invalid},
	} {
		if _, err := s.Apply(s.Applied()+1, tt.command); catalog.CodeOf(err) != tt.want {
			t.Errorf("%s: %v", name, err)
		}
	}
	apply(t, s, &command.DeleteTSIGKey{Name: "acme"})

	restored := New()
	if err := restored.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
		t.Fatal(err)
	}
	keys, queryIndex := restored.Snapshot().TSIGKeys()
	if _, was := s.Snapshot().TSIGKeys(); len(keys) != 1 || string(keys[0].Secret) != tsigSecret || queryIndex.Index != was.Index {
		t.Errorf("restored: %v at %d", keys, queryIndex.Index)
	}
}

// Followers receive neither TSIG keys nor their version row.
func TestTSIGKeysStayWithServers(t *testing.T) {
	s := atLevelDNS(t)
	changes := s.Changes()
	before := discovery(t, s.Snapshot())
	apply(t, s, &command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")})
	if steps, _, ok := changes.Since(1); !ok || len(steps) > 0 {
		t.Errorf("followers get %d steps, %v", len(steps), ok)
	}
	if after := discovery(t, s.Snapshot()); len(after) != len(before) || bytes.Contains(after, []byte("dhcp")) {
		t.Errorf("followers get %q", after)
	}
}

func TestTSIGKeysNeedTheLevel(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelDNS - 1, Lineage: catalog.Lineage{1}})
	if _, err := s.Apply(2, &command.SetTSIGKey{Key: tsigKey("dhcp", "*")}); catalog.CodeOf(err) != catalog.Unavailable {
		t.Errorf("below the level: %v", err)
	}
}

func dnsRecord(t *testing.T, owner string, n int) dynamic.Record {
	t.Helper()
	name, err := dynamic.ParseName(owner)
	if err != nil {
		t.Fatal(err)
	}
	return dynamic.Record{ID: dynamic.ID{Owner: name, Type: 1, Data: []byte{10, 0, 0, byte(n)}}, TTL: 60, Key: "dhcp", Written: noon, Lifetime: time.Hour}
}

// withRecords returns a state with a TSIG key and two of its records.
func withRecords(t *testing.T) *State {
	s := atLevelDNS(t)
	apply(t, s, &command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")})
	apply(t, s, &command.ChangeRecords{Key: "dhcp", KeyIndex: s.Applied(), Put: []dynamic.Record{dnsRecord(t, "a.dhcp", 1), dnsRecord(t, "b.a.dhcp", 2)}})
	return s
}

func TestChangeRecords(t *testing.T) {
	s := withRecords(t)
	a, _ := dynamic.ParseName("a.dhcp")
	records, below, changed := s.Snapshot().WatchRecords(a)
	if len(records) != 1 || !below || s.Snapshot().RecordUsage("dhcp") != (dynamic.Usage{Key: "dhcp", Records: 2, Bytes: 8}) {
		t.Errorf("%v, below %v, %v", records, below, s.Snapshot().RecordUsage("dhcp"))
	}
	keyIndex := s.Snapshot().TSIGKey("dhcp").ModifyIndex
	late := &command.ChangeRecords{Key: "dhcp", KeyIndex: keyIndex, Basis: 1, Put: []dynamic.Record{dnsRecord(t, "c.dhcp", 3)}}
	if res, err := s.Apply(s.Applied()+1, late); err != nil || res.OK {
		t.Errorf("a change that was checked against older rows: %v, %v", res, err)
	}
	select {
	case <-changed:
		t.Error("the watch fired without a change")
	default:
	}
	apply(t, s, &command.ChangeRecords{Key: "dhcp", KeyIndex: keyIndex, Basis: s.Snapshot().RecordsIndex(), Remove: []dynamic.ID{dnsRecord(t, "b.a.dhcp", 2).ID}})
	<-changed
	if _, below, _ := s.Snapshot().WatchRecords(a); below || s.Snapshot().RecordUsage("").Records != 1 {
		t.Error("the record is still there")
	}
	drop, _, _ := s.Snapshot().ExpiredRecords(noon.Add(2 * time.Hour))
	drop.Records[0].ModifyIndex--
	apply(t, s, drop)
	if s.Snapshot().RecordUsage("").Records != 1 {
		t.Error("a record is dropped that was written again")
	}
	drop.Records[0].ModifyIndex++
	apply(t, s, drop)
	if s.Snapshot().HasRecords("") {
		t.Error("the record has not ended")
	}
}

func TestTooManyRecords(t *testing.T) {
	s := withRecords(t)
	c := &command.ChangeRecords{Key: "dhcp", KeyIndex: s.Snapshot().TSIGKey("dhcp").ModifyIndex, Basis: s.Snapshot().RecordsIndex()}
	for i := range dynamic.MaxRecordsOfKey - 1 {
		c.Put = append(c.Put, dnsRecord(t, "n"+strconv.Itoa(i)+".dhcp", 1))
	}
	serial, _ := s.Snapshot().ZoneSerial()
	if _, err := s.Apply(s.Applied()+1, c); catalog.CodeOf(err) != catalog.TooLarge || s.Snapshot().RecordUsage("").Records != 2 {
		t.Errorf("%v, and %d records", err, s.Snapshot().RecordUsage("").Records)
	}
	if after, _ := s.Snapshot().ZoneSerial(); after != serial {
		t.Errorf("a refused update moves the serial from %d to %d", serial, after)
	}
}

// Followers get the records. Those of older releases get everything else.
func TestFollowRecords(t *testing.T) {
	s := atLevelDNS(t)
	changes := s.Changes()
	apply(t, s, &command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")}, agent("n1", "1"))
	apply(t, s, &command.ChangeRecords{Key: "dhcp", KeyIndex: s.Snapshot().TSIGKey("dhcp").ModifyIndex, Put: []dynamic.Record{dnsRecord(t, "a.dhcp", 1), dnsRecord(t, "b.dhcp", 2)}})
	drop, _, _ := s.Snapshot().ExpiredRecords(noon.Add(2 * time.Hour))
	drop.Records = drop.Records[:1]
	apply(t, s, drop)
	for level, records := range map[int]int{catalog.LevelDNS: 1, catalog.LevelDNS - 1: 0} {
		steps, head, ok := changes.Since(1)
		if !ok {
			t.Fatal("no steps")
		}
		to := New()
		to.Apply(1, &command.SetLineage{Lineage: catalog.Lineage{1}})
		for _, c := range ForLevel(steps, level) {
			data, err := c.Encode()
			if err != nil {
				t.Fatal(err)
			}
			command, err := command.Decode(data)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := to.Apply(c.Index, command); err != nil {
				t.Errorf("level %d: %v", level, err)
			}
		}
		to.Advance(head)
		var rows bytes.Buffer
		r := s.Changes().RowsForLevel(level)
		if err := r.Copy(&rows); err != nil {
			t.Fatal(err)
		}
		r.Close()
		if n := to.Snapshot().RecordUsage("").Records; n != records || to.Snapshot().Node("n1") == nil || !bytes.Equal(discovery(t, to.Snapshot()), rows.Bytes()) {
			t.Errorf("level %d: %d records, rows\n%q\nwant\n%q", level, n, discovery(t, to.Snapshot()), rows.Bytes())
		}
		again := New()
		if err := again.Restore(bytes.NewReader(rows.Bytes())); err != nil || again.Snapshot().RecordUsage("").Records != records {
			t.Errorf("level %d: restored %v, %v", level, again.Snapshot().RecordUsage(""), err)
		}
	}
}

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
