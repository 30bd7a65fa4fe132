package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/internal/rowjson"
	"muster/catalog/internal/testfill"
)

// TestPlainRows compares rows that have functions of their own with what encoding/json makes of them, with all fields set, each
// field alone, and any texts. A field that was added to a row and not to its functions fails here.
func TestPlainRows(t *testing.T) {
	t.Run("nodes", func(t *testing.T) { comparePlain(t, rowjson.WriteNode, rowjson.ReadNode) })
	t.Run("instances", func(t *testing.T) { comparePlain(t, rowjson.WriteInstance, rowjson.ReadInstance) })
	t.Run("checks", func(t *testing.T) { comparePlain(t, rowjson.WriteCheck, rowjson.ReadCheck) })
	t.Run("versions", func(t *testing.T) { comparePlain(t, writeVersion, readVersion) })
}

func comparePlain[T any](t *testing.T, write func(*rowjson.Writer, *T), read func(*rowjson.Reader, *T)) {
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
		return r.Plain()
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

// TestUnusualRows: whoever writes other JSON than muster gets what encoding/json makes of it.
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
