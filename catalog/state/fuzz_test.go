package state

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"reflect"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/rowjson"
	"muster/catalog/internal/testfill"
)

// FuzzRowJSON checks that rowjson reads and writes rows as encoding/json does.
func FuzzRowJSON(f *testing.F) {
	for _, row := range []any{new(catalog.Node), new(catalog.Instance), new(catalog.Check)} {
		testfill.Fill(reflect.ValueOf(row).Elem(), func() string { return "é\n" })
		text, err := json.Marshal(row)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte(`{"Node":"n","Tags":["a","\u0062"],"Meta":{"":"b"},"Meta":{"c":"d"},"Port":80}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		sameAsJSON(t, text, rowjson.WriteNode, rowjson.ReadNode)
		sameAsJSON(t, text, rowjson.WriteInstance, rowjson.ReadInstance)
		sameAsJSON(t, text, rowjson.WriteCheck, rowjson.ReadCheck)
		sameAsJSON(t, text, writeVersion, readVersion)
	})
}

func sameAsJSON[T any](t *testing.T, text []byte, write func(*rowjson.Writer, *T), read func(*rowjson.Reader, *T)) {
	got, want := new(T), new(T)
	err, wrong := decodeRow(new(rowjson.Reader), text, got, read), json.Unmarshal(text, want)
	if (err == nil) != (wrong == nil) || err == nil && !reflect.DeepEqual(got, want) {
		t.Fatalf("%T: read %+v, %v, want %+v, %v", got, got, err, want, wrong)
	}
	if err != nil {
		return
	}
	var w rowjson.Writer
	w.Begin()
	write(&w, got)
	err = w.End()
	if written, wrong := json.Marshal(want); (err == nil) != (wrong == nil) || err == nil && !bytes.Equal(w.Data, written) {
		t.Fatalf("wrote %s, %v, want %s, %v", w.Data, err, written, wrong)
	}
}

type snapshotRow struct {
	kind recordKind
	body []byte
}

func rowsOfSnapshot(data []byte) (rows []snapshotRow) {
	for rest := data[len(persistMagic)+8:]; recordKind(rest[0]) != recordEnd; {
		end := recordHead + binary.BigEndian.Uint32(rest[1:])
		rows, rest = append(rows, snapshotRow{recordKind(rest[0]), rest[recordHead:end]}), rest[end:]
	}
	return rows
}

// FuzzSnapshotRow replaces or adds one row of a snapshot and fixes the checksum. A state that accepts the snapshot must
// answer queries, apply commands, and write a snapshot that it accepts again.
func FuzzSnapshotRow(f *testing.F) {
	source := filled(f)
	for _, c := range []command.Command{
		aclToken(1), &command.FireEvent{Name: "deploy"},
		&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID(1), Name: "q", Template: &catalog.QueryTemplate{Regexp: "(.*)"}, Service: catalog.ServiceQuery{Service: "${match(1)}"}}},
	} {
		apply(f, source, c)
	}
	rows := rowsOfSnapshot(persistedBytes(f, source))
	for i, row := range rows {
		f.Add(uint8(i), uint8(row.kind), row.body)
	}
	for table := range uint8(recordDNSRecord + 1) {
		f.Add(uint8(len(rows)), table, []byte(`{}`))
		f.Add(uint8(len(rows)), table, []byte(`null`))
	}
	f.Fuzz(func(t *testing.T, place, table uint8, body []byte) {
		at := min(int(place), len(rows))
		changed := append(append(rows[:at:at], snapshotRow{recordKind(table), body}), rows[min(at+1, len(rows)):]...)
		var data bytes.Buffer
		if err := source.Snapshot().persist(&data, func(p *persister) {
			for _, row := range changed {
				p.write(row.kind, func(w *rowjson.Writer) error { w.Data = append(w.Data, row.body...); return nil })
			}
		}); err != nil {
			return
		}
		s := New()
		if s.Restore(&data) != nil {
			return
		}
		snap := s.Snapshot()
		nodes, _ := snap.Nodes()
		for _, n := range nodes {
			for _, i := range snap.InstancesOn(n.Name) {
				snap.ChecksOfService(i.Name)
			}
		}
		snap.Observed()
		if q, _ := snap.FindPreparedQuery("q.web"); q != nil {
			q.Render("q.web")
		}
		if err := snap.PersistDiscovery(io.Discard); err != nil {
			t.Fatal(err)
		}
		for _, c := range []command.Command{
			&command.SetStatus{Node: "n1", CheckID: "c1", Status: catalog.Critical}, &command.DestroySession{ID: "b"}, &command.DeleteKey{Tree: true}, &command.Deregister{Node: "n1"},
		} {
			if err := New().Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
				t.Fatalf("before %T, the state's own snapshot is refused: %v", c, err)
			}
			_, _ = s.Apply(s.Applied()+1, c) // its row may be the one that was replaced
		}
	})
}
