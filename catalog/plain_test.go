package catalog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog/internal/rowjson"
)

// TestPlainRows compares rows that have functions of their own with what encoding/json makes of them, with all fields set, each
// field alone, and any texts. A field that was added to a row and not to its functions fails here.
func TestPlainRows(t *testing.T) {
	t.Run("nodes", func(t *testing.T) { comparePlain(t, writeNode, readNode) })
	t.Run("instances", func(t *testing.T) { comparePlain(t, writeInstance, readInstance) })
	t.Run("checks", func(t *testing.T) { comparePlain(t, writeCheck, readCheck) })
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
	fill(reflect.ValueOf(full).Elem(), func() string { return "text" })
	if !compare(t, full) {
		t.Errorf("%+v takes encoding/json", full)
	}
	for i := range reflect.TypeFor[T]().NumField() {
		one := new(T)
		fill(reflect.ValueOf(one).Elem().Field(i), func() string { return "text" })
		if !compare(t, one) {
			t.Errorf("%+v takes encoding/json", one)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		row := new(T)
		texts := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"", "\xff", "a\"b", "<a>&", "\\", "\n", "é\n", "\u2028", "\x7f", `\u0041`, "{}", "a,b"}))
		fill(reflect.ValueOf(row).Elem(), func() string { return texts.Draw(t, "text") })
		compare(t, row)
	})
}

// fill sets a value and all that is in it.
func fill(v reflect.Value, text func() string) {
	if v.Type() == reflect.TypeFor[json.RawMessage]() {
		v.SetBytes([]byte(`{"a":[1,"}"]}`))
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(text())
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(7)
	case reflect.Uint64, reflect.Uint16, reflect.Uint32:
		v.SetUint(1<<15 + 1)
	case reflect.Uint8:
		v.SetUint(200)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), text)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0), text)
		fill(v.Index(1), text)
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, text)
		fill(value, text)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fill(v.Field(i), text)
			}
		}
	default:
		panic(fmt.Sprintf("no value for a %v", v.Type()))
	}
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
		want := new(Instance)
		wrong := json.Unmarshal([]byte(text), want)
		got := new(Instance)
		err := decodeRow(&r, []byte(text), got, readInstance)
		if fmt.Sprint(err) != fmt.Sprint(wrong) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v, want %+v, %v", text, got, err, want, wrong)
		}
	}
}

// TestPlainCommands compares commands that have functions of their own with what encoding/json makes of them.
func TestPlainCommands(t *testing.T) {
	compare := func(t interface{ Fatalf(string, ...any) }, c Command) (decoded bool) {
		body, err := json.Marshal(c)
		if err != nil {
			t.Fatalf("%v", err)
		}
		if data, err := Encode(c); err != nil || string(data[2:]) != string(body) || kind(data[1]) != c.kind() || data[0] != formatVersion {
			t.Fatalf("written: %v\n%s, want\n%s", err, data, body)
		}
		want := newCommand(c.kind())
		if err := json.Unmarshal(body, want); err != nil {
			t.Fatalf("%v", err)
		}
		got, decoded := decodeFast(c.kind(), body)
		if decoded && !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is read as\n%+v, want\n%+v", body, got, want)
		}
		return decoded
	}
	for _, k := range []kind{kindRegister, kindSetStatus, kindSetKey, kindDeleteKey} {
		filled := func(text func() string) Command {
			c := newCommand(k)
			fill(reflect.ValueOf(c).Elem(), text)
			return c
		}
		c := filled(func() string { return "text" })
		if !compare(t, c) && k != kindDeleteKey {
			t.Errorf("%T takes encoding/json", c)
		}
		if !compare(t, &Once{ID: [16]byte{1, 2, 255}, Origin: 7, Command: c}) {
			t.Errorf("a once with a %T takes encoding/json", c)
		}
		rapid.Check(t, func(t *rapid.T) {
			c := filled(func() string { return rapid.String().Draw(t, "text") })
			if set, ok := c.(*SetKey); ok {
				set.Key, set.Value = rapid.SliceOf(rapid.Byte()).Draw(t, "key"), rapid.SliceOf(rapid.Byte()).Draw(t, "value")
			}
			compare(t, c)
			compare(t, &Once{Origin: rapid.Uint64().Draw(t, "origin"), Command: c})
		})
	}
	compare(t, &SetKey{})
	compare(t, &Once{Command: &Batch{Commands: []Command{&SetKey{Key: []byte("k")}}}})
	for k, bodies := range map[kind][]string{
		kindRegister: {`{"Node":{"Name":"n"},"Later":1}`},
		kindSetKey:   {`{"Key":"a"}`, `{"Key":"YQ==","Value":"YQ"}`, `{"Key":7}`, `{"key":"YQ=="}`},
		kindOnce: {
			`{}`, `{"ID":"00"}`, `{"ID":"000102030405060708090a0b0c0d0e0f"}`, `{"ID":"000102030405060708090a0b0c0d0e0f","Body":{},"Kind":4}`,
			`{"ID":"000102030405060708090a0b0c0d0e0f","Kind":7,"Body":{"ID":"000102030405060708090a0b0c0d0e0f","Kind":4,"Body":{}}}`,
			`{"ID":"000102030405060708090a0b0c0d0e0f","Kind":260,"Body":{}}`,
		},
	} {
		for _, body := range bodies {
			if c, ok := decodeFast(k, []byte(body)); ok {
				t.Errorf("%s is plain: %+v", body, c)
			}
		}
	}
}
