package command

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/internal/testfill"
	_ "muster/contrib/testkit/testseed"
)

// TestFastCodec compares the fast codec with encoding/json.
func TestFastCodec(t *testing.T) {
	compare := func(t interface{ Fatalf(string, ...any) }, c Command) (decoded bool) {
		body, err := json.Marshal(c)
		if err != nil {
			t.Fatalf("%v", err)
		}
		if data, err := Encode(c); err != nil || string(data[2:]) != string(body) || kind(data[1]) != c.Spec().kind || data[0] != formatVersion {
			t.Fatalf("written: %v\n%s, want\n%s", err, data, body)
		}
		want := newCommand(c.Spec().kind)
		if err := json.Unmarshal(body, want); err != nil {
			t.Fatalf("%v", err)
		}
		got, decoded := decodeFast(c.Spec().kind, body)
		if decoded && !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is read as\n%+v, want\n%+v", body, got, want)
		}
		return decoded
	}
	for _, k := range []kind{kindRegister, kindSetStatus, kindSetKey, new(DeleteKey).Spec().kind} {
		filled := func(text func() string) Command {
			c := newCommand(k)
			testfill.Fill(reflect.ValueOf(c).Elem(), text)
			return c
		}
		c := filled(func() string { return "text" })
		if !compare(t, c) && k != new(DeleteKey).Spec().kind {
			t.Errorf("%T falls back to encoding/json", c)
		}
		if !compare(t, &Once{ID: [16]byte{1, 2, 255}, Origin: 7, Command: c}) {
			t.Errorf("a once with a %T falls back to encoding/json", c)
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
				t.Errorf("%s took the fast path: %+v", body, c)
			}
		}
	}
}

// FuzzFastDecode checks that the fast decoder agrees with encoding/json whenever it accepts its input.
func FuzzFastDecode(f *testing.F) {
	for _, c := range []Command{new(Register), new(SetStatus), new(SetKey)} {
		testfill.Fill(reflect.ValueOf(c).Elem(), func() string { return "é\n" })
		text, err := json.Marshal(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, k := range []kind{kindRegister, kindSetStatus, kindSetKey, new(DeleteKey).Spec().kind} {
			if got, ok := decodeFast(k, text); ok {
				want := newCommand(k)
				if err := json.Unmarshal(text, want); err != nil || !reflect.DeepEqual(got, want) {
					t.Fatalf("%T: read %+v, want %+v, %v", want, got, want, err)
				}
			}
		}
	})
}

func TestDecodeRefuses(t *testing.T) {
	for name, data := range map[string]string{
		"nothing":            "",
		"newer version":      "\x02\x01{}",
		"unknown kind":       "\x01\x63{}",
		"bad body":           "\x01\x01{",
		"nested batch":       "\x01\x06" + `[{"Kind":6,"Body":[]}]`,
		"once in a batch":    "\x01\x06" + `[{"Kind":7,"Body":{}}]`,
		"once in a once":     "\x01\x07" + `{"ID":"00000000000000000000000000000000","Kind":7,"Body":{}}`,
		"once of a short id": "\x01\x07" + `{"ID":"00","Kind":4,"Body":{}}`,
		"once of nothing":    "\x01\x07{}",
	} {
		if c, err := Decode([]byte(data)); err == nil {
			t.Errorf("%s: decoded to %T", name, c)
		}
	}
}

// testdata/level3.txt has one command of each kind as servers of level 3 encode it, with every field set. Each line is a
// kind and its JSON. This test fails if a rename changes a key.
func TestReleasedCommandsKeepTheirBytes(t *testing.T) {
	text, err := os.ReadFile("testdata/level3.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		number, body, _ := strings.Cut(strings.TrimSpace(line), " ")
		k, err := strconv.Atoi(number)
		if err != nil {
			t.Fatal(err)
		}
		entry := append([]byte{1, byte(k)}, body...)
		c, err := Decode(entry)
		if err != nil {
			t.Fatalf("kind %d: %v", k, err)
		}
		if again, err := Encode(c); err != nil || !bytes.Equal(again, entry) {
			t.Errorf("%T: %v\n got %q\nwant %q", c, err, again, entry)
		}
	}
}

// BenchmarkFastCodec shows what codec_fast.go saves each server and client that reads a command.
func BenchmarkFastCodec(b *testing.B) {
	for name, c := range map[string]Command{
		"register": &Register{
			Node:     catalog.Node{Name: "node-1", Address: "10.0.0.1"},
			Instance: &catalog.Instance{ID: "api-1", Name: "api", Port: 8080, Tags: []string{"v2"}},
			Checks:   []*catalog.Check{{ID: "service:api-1", ServiceID: "api-1", Status: catalog.Passing}},
		},
		"key of 100 B":   &Once{Command: &SetKey{Key: []byte("app/key"), Value: make([]byte, 100)}},
		"key of 512 KiB": &Once{Command: &SetKey{Key: []byte("app/key"), Value: make([]byte, 512<<10)}},
	} {
		data, err := Encode(c)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(name+"/fast", func(b *testing.B) {
			for b.Loop() {
				if _, err := Decode(data); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(name+"/json", func(b *testing.B) {
			for b.Loop() {
				if err := json.Unmarshal(data[2:], newCommand(c.Spec().kind)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
