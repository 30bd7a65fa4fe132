package state

import (
	"bytes"
	"strconv"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
)

func dnsRecord(t *testing.T, owner string, n int) dynamic.Record {
	t.Helper()
	name, err := dynamic.ParseName(owner)
	if err != nil {
		t.Fatal(err)
	}
	return dynamic.Record{ID: dynamic.ID{Owner: name, Type: 1, Data: []byte{10, 0, 0, byte(n)}}, TTL: 60, Key: "dhcp", Written: noon, Lifetime: time.Hour}
}

// withRecords returns a state with a key and two records of it.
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
		t.Error("woken for nothing")
	default:
	}
	apply(t, s, &command.ChangeRecords{Key: "dhcp", KeyIndex: keyIndex, Basis: s.Snapshot().RecordsIndex(), Remove: []dynamic.ID{dnsRecord(t, "b.a.dhcp", 2).ID}})
	<-changed
	if _, below, _ := s.Snapshot().WatchRecords(a); below || s.Snapshot().RecordUsage("").Records != 1 {
		t.Error("the record is still there")
	}
	drop, _, _ := s.Snapshot().EndedRecords(noon.Add(2 * time.Hour))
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
		t.Errorf("what was refused moves the serial from %d to %d", serial, after)
	}
}

// TestFollowRecords: followers have the records, and those of older versions everything else.
func TestFollowRecords(t *testing.T) {
	s := atLevelDNS(t)
	changes := s.Changes()
	apply(t, s, &command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")}, agent("n1", "1"))
	apply(t, s, &command.ChangeRecords{Key: "dhcp", KeyIndex: s.Snapshot().TSIGKey("dhcp").ModifyIndex, Put: []dynamic.Record{dnsRecord(t, "a.dhcp", 1), dnsRecord(t, "b.dhcp", 2)}})
	drop, _, _ := s.Snapshot().EndedRecords(noon.Add(2 * time.Hour))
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
