package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/rowjson"
	"muster/catalog/internal/testfill"
)

// filled returns a state with a row in every table.
func filled(t testing.TB) *State {
	t.Helper()
	s := New()
	for i, c := range []command.Command{
		&command.Register{
			Node:     catalog.Node{Name: "n1", ID: "11111111-1111-1111-1111-111111111111", Address: "10.0.0.1", Meta: map[string]string{"a": "b"}},
			Instance: &catalog.Instance{ID: "web1", Name: "web", Tags: []string{"v1"}, Port: 80, Weights: catalog.DefaultWeights},
			Checks:   []*catalog.Check{{ID: "c1", ServiceID: "web1", Status: catalog.Passing, Definition: observed(3)}, {ID: catalog.SerfHealth, Status: catalog.Passing}},
			Own:      true,
		},
		&command.SetKey{Key: []byte("k\xff\x00"), Value: []byte{0, 1, 2}, Flags: 7},
		&command.SetKey{Key: []byte("gone")},
		&command.DeleteKey{Key: []byte("gone")},
		session("a", func(s *catalog.Session) { s.LockDelay = catalog.MaxLockDelay }),
		session("b", func(s *catalog.Session) { s.ServiceChecks = []string{"c1"} }),
		lock("late\xff", "a"),
		lock("held", "b"),
		&command.DestroySession{ID: "a"},
		&command.SetLineage{Lineage: catalog.Lineage{1}},
		&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
		&command.SetAutopilot{Config: catalog.DefaultAutopilot()},
		&command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{{Node: "n1", Coord: place(1)}}},
		&command.Once{ID: [16]byte{2}, Command: &command.Batch{Commands: []command.Command{&command.SetKey{}}}},
	} {
		if _, err := s.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func persistedBytes(t testing.TB, s *State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := s.Snapshot().Persist(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Flipping any byte or truncating at any length fails the restore and leaves the state unchanged.
func TestRestoreRefusesDamage(t *testing.T) {
	good := persistedBytes(t, filled(t))
	victim := filled(t)
	if _, err := victim.Apply(19, &command.SetKey{Key: []byte("mine")}); err != nil {
		t.Fatal(err)
	}
	before := persistedBytes(t, victim)
	refuse := func(what string, data []byte) {
		t.Helper()
		if err := victim.Restore(bytes.NewReader(data)); err == nil {
			t.Fatalf("%s was accepted", what)
		}
	}
	for i := 0; i < len(good); i += 3 {
		bad := bytes.Clone(good)
		bad[i] ^= 0x41
		refuse(fmt.Sprintf("byte %d damaged", i), bad)
		refuse(fmt.Sprintf("cut at %d", i), good[:i])
	}
	refuse("a foreign file", []byte("PK\x03\x04 something else entirely, long enough for a header"))
	if after := persistedBytes(t, victim); !bytes.Equal(before, after) {
		t.Fatal("a refused restore changed the state")
	}
	if victim.Applied() != 19 {
		t.Fatalf("applied index is %d, want 19", victim.Applied())
	}
}

func TestRestoreWakesWatchers(t *testing.T) {
	s := filled(t)
	data, index := persistedBytes(t, s), s.Applied()
	if _, err := s.Apply(20, &command.Deregister{Node: "n1"}); err != nil {
		t.Fatal(err)
	}
	_, key := s.Snapshot().Pair("k\xff\x00")
	watched := map[string]QueryIndex{"service": s.Snapshot().ServiceIndex("web"), "node": s.Snapshot().NodeIndex("n1"), "key": key}
	if err := s.Restore(bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	for what, m := range watched {
		if !fired(m.Changed) {
			t.Errorf("the watch on a %s slept through a restore", what)
		}
	}
	if s.Snapshot().Node("N1") == nil || s.Applied() != index {
		t.Fatalf("restored to index %d without its rows", s.Applied())
	}
}

func FuzzRestore(f *testing.F) {
	good := persistedBytes(f, filled(f))
	f.Add(good)
	f.Add(good[:40])
	f.Fuzz(func(t *testing.T, data []byte) {
		s := New()
		if err := s.Restore(bytes.NewReader(data)); err != nil && len(persistedBytes(t, s)) != len(persistedBytes(t, New())) {
			t.Fatal("a refused restore left rows behind")
		}
	})
}

// The fast row codec must match encoding/json with all fields set, with each field alone, and with random strings. This
// fails for a new field that the codec omits.
func TestFastRowCodec(t *testing.T) {
	t.Run("nodes", func(t *testing.T) { compareCodec(t, rowjson.WriteNode, rowjson.ReadNode) })
	t.Run("instances", func(t *testing.T) { compareCodec(t, rowjson.WriteInstance, rowjson.ReadInstance) })
	t.Run("checks", func(t *testing.T) { compareCodec(t, rowjson.WriteCheck, rowjson.ReadCheck) })
	t.Run("versions", func(t *testing.T) { compareCodec(t, writeVersion, readVersion) })
}

func compareCodec[T any](t *testing.T, write func(*rowjson.Writer, *T), read func(*rowjson.Reader, *T)) {
	r := rowjson.Reader{Borrow: true}
	compare := func(t interface{ Fatalf(string, ...any) }, row *T) (plain bool) {
		want, err := json.Marshal(row)
		if err != nil {
			t.Fatalf("%v", err)
		}
		var w rowjson.Writer
		w.Begin()
		write(&w, row)
		if err := w.End(); err != nil || !bytes.Equal(w.Data, want) {
			t.Fatalf("written: %v\n%s, want\n%s", err, w.Data, want)
		}
		back := new(T)
		if err := json.Unmarshal(want, back); err != nil {
			t.Fatalf("%v", err)
		}
		got := new(T)
		if err := decodeRow(&r, want, got, read); err != nil || !reflect.DeepEqual(got, back) {
			t.Fatalf("%s is read as\n%+v, %v, want\n%+v", want, got, err, back)
		}
		r.Begin(want)
		read(&r, new(T))
		return r.OK()
	}
	full := new(T)
	testfill.Fill(reflect.ValueOf(full).Elem(), func() string { return "text" })
	if !compare(t, full) {
		t.Errorf("%+v takes encoding/json", full)
	}
	for i := range reflect.TypeFor[T]().NumField() {
		one := new(T)
		testfill.Fill(reflect.ValueOf(one).Elem().Field(i), func() string { return "text" })
		if !compare(t, one) {
			t.Errorf("%+v takes encoding/json", one)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		row := new(T)
		texts := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"", "\xff", "a\"b", "<a>&", "\\", "\n", "é\n", "\u2028", "\x7f", `\u0041`, "{}", "a,b"}))
		testfill.Fill(reflect.ValueOf(row).Elem(), func() string { return texts.Draw(t, "text") })
		compare(t, row)
	})
}

// JSON that muster would not write decodes as encoding/json decodes it.
func TestUnusualRows(t *testing.T) {
	var r rowjson.Reader
	for _, text := range []string{
		`{}`, `{"Node":"n"}`, `{"node":"n"}`, ` {"Node":"n"}`, `{"Node" :"n"}`, `{"Node":"n",}`, `{,"Node":"n"}`, `{"Node":"n"}}`, `{"Node":"n"`, `{"Node":"n`, `{"Node":`, `{"Node"`, `{`, ``, `null`, `[]`, `7`,
		`{"Node":7}`, `{"Node":null}`, `{"No\u0064e":"n"}`, `{"Unknown":"n"}`, `{"Node":"n""ID":"i"}`, `{"Port":-1}`, `{"Port":007}`, `{"Port":1e3}`, `{"Port":1.5}`, `{"Port":}`, `{"Port":99999999999999999999}`,
		`{"CreateIndex":18446744073709551615}`, `{"CreateIndex":18446744073709551616}`, `{"Tags":[]}`, `{"Tags":["a",]}`, `{"Tags":["a" ]}`, `{"Tags":["a","b"]}`, `{"Tags":["a\n"]}`, `{"Tags":null}`, `{"Tags":[`,
		`{"Meta":{}}`, `{"Meta":{"a":"b"},"Meta":{"c":"d"}}`, `{"Meta":{"a":7}}`, `{"Meta":{"a":"b"`, `{"Weights":{"Passing":1,"Warning":1}}`, `{"Weights":{"Passing":1,"Warning":1}7}`, `{"Weights":{"Passing":[}}`,
		`{"Port":1,"Port":2}`, `{"EnableTagOverride":true}`, `{"EnableTagOverride":truest}`, `{"EnableTagOverride":0}`, `{"Mesh":{"x":"}"}}`, `{"DNS":"}"`, "{\"Node\":\"\x01\"}", "{\"Node\":\"\xff\"}", `{"Node":"\`,
	} {
		want := new(catalog.Instance)
		wrong := json.Unmarshal([]byte(text), want)
		got := new(catalog.Instance)
		err := decodeRow(&r, []byte(text), got, rowjson.ReadInstance)
		if fmt.Sprint(err) != fmt.Sprint(wrong) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v, want %+v, %v", text, got, err, want, wrong)
		}
	}
}

// Older versions accepted a tag and notes that make a check of over 4 MiB together.
func TestLargeStoredRowIsRead(t *testing.T) {
	text := strings.Repeat("<", 360_000)
	s := New()
	if _, err := s.Apply(1, &command.Register{
		Node: catalog.Node{Name: "n", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web", Name: "web", Tags: []string{text}},
		Checks: []*catalog.Check{{ID: "k", ServiceID: "web", Status: catalog.Passing, Notes: text}},
	}); err != nil {
		t.Fatal(err)
	}
	var saved bytes.Buffer
	if err := s.Snapshot().Persist(&saved); err != nil {
		t.Fatal(err)
	}
	restored := New()
	if err := restored.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	if k := tablesOf(restored.Snapshot()).check("n", "k"); k == nil || k.Notes != text || k.ServiceTags[0] != text {
		t.Error("the check did not come back whole")
	}
}

func TestUnreadableRowIsNotWritten(t *testing.T) {
	err := New().Snapshot().persist(io.Discard, func(p *persister) { p.record(recordNode, strings.Repeat("<", maxRecordBytes/6+1)) })
	if err == nil || !strings.Contains(err.Error(), "the limit is") {
		t.Errorf("persist: %v, want an error that names the limit", err)
	}
}

// WithoutFastCodec makes snapshots use encoding/json until a benchmark ends.
func WithoutFastCodec(b *testing.B) {
	fast := schema
	b.Cleanup(func() { schema = fast })
	schema = newSchema()
	schema.byKind[recordNode].(*packedDescriptor[catalog.Node]).codec = codec[catalog.Node]{}
	schema.byKind[recordInstance].(*packedDescriptor[catalog.Instance]).codec = codec[catalog.Instance]{}
	schema.byKind[recordCheck].(*packedDescriptor[catalog.Check]).codec = codec[catalog.Check]{}
	schema.byKind[recordVersion].(*tableDescriptor[version]).codec = codec[version]{}
}

// A server verifies snapshots while it runs. Keeping their rows would double its memory.
func TestVerifyingKeepsNoRows(t *testing.T) {
	saved := bytes.NewReader(persisted(t, withACLs(t)))
	_, chunks, err := readPersisted(saved, newDecoder(true), func(recordKind, []byte) {})
	if err != nil || len(chunks) == 0 {
		t.Fatalf("%d chunks: %v", len(chunks), err)
	}

	for _, chunk := range chunks {
		if chunk.runs != nil || chunk.records != nil {
			t.Errorf("a chunk keeps %d runs of rows, and the records %v", len(chunk.runs), chunk.records)
		}
	}
}
