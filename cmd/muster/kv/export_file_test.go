package kv

import (
	"strings"
	"testing"
)

func TestParseExport(t *testing.T) {
	const good = `{"key": "a", "flags": 7, "value": "dg=="}`

	for _, tt := range []struct {
		name, data string
		mistakes   []string // parts of the error
	}{
		{"an export", "[" + good + "]", nil},
		{"a byte order mark and CRLF", "\ufeff[\r\n" + good + "\r\n]\r\n", nil},
		{"UTF-16 with its mark", "\xff\xfe[\x00]\x00", []string{"is UTF-16 text; save it as UTF-8"}},
		{"UTF-16 without a mark", "\x00[\x00]", []string{"is UTF-16 text"}},
		{"a key in Latin-1", "[{\"key\": \"k\xe4se\"}]", []string{"entry 1 is not UTF-8 text"}},
		{"two names that an export has garbled", `[{"key": "k\ufffdse"}, {"key": "k\ufffdse"}]`, []string{"entry 2 repeats the key"}},
		{"nothing", "", []string{"line 1, column 1: unexpected end"}},
		{"a missing comma", "[\n" + good + "\n  " + good + "]", []string{"line 3, column 3: invalid character '{'"}},
		{"an entry without a list", good, []string{"must be in a list"}},
		{"a value in plain text before its key", `[{"value": "hello!", "key": "b"}]`, []string{`entry 1 (key "b") has a value that is not in base64`}},
		{"flags in quotes, with the capitals of ?recurse", `[{"Key": "b", "Flags": "1"}]`, []string{`entry 1 (key "b") needs a whole number`}},
		{"a number as key, with the capitals of ?recurse", `[{"Key": 5}]`, []string{"entry 1 has a key that is not a string"}},
		{"the same mistake twice", "[{},\n{}]", []string{"line 1, column 2: entry 1 has no key", "line 2, column 1: entry 2 has no key"}},
		{"very many mistakes", "[" + strings.Repeat("{},", 99) + "{}]", []string{"entry 20 has no key\nthere are more mistakes"}},
		{
			"each kind of mistake",
			"[\n" + good + `,
{"key": "b", "value": 5},
{"key": "c", "flags": "1"},
{"key": 1},
"d"]`,
			[]string{
				`line 3, column 1: entry 2 (key "b") has a value that is not in base64`,
				`line 4, column 1: entry 3 (key "c") needs a whole number`,
				`line 5, column 1: entry 4 has a key that is not a string`,
				`line 6, column 1: entry 5 is not an object`,
			},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			keys, err := parseExport([]byte(tt.data))
			if tt.mistakes == nil && (err != nil || len(keys) != 1 || keys[0].Flags != 7 || string(keys[0].Value) != "v") {
				t.Fatalf("got %+v and the error %v, want the key a", keys, err)
			}

			for _, want := range tt.mistakes {
				if err == nil || !strings.Contains(err.Error(), want) || keys != nil {
					t.Errorf("got %d keys and the error %v, want none and %q", len(keys), err, want)
				}
			}
		})
	}
}

func TestAMisspeltValueEmptiesNoKey(t *testing.T) {
	for _, tt := range []struct{ name, entry, mistake string }{
		{"val instead of value", `{"key": "a", "val": "dg=="}`, `entry 1 (key "a") has the unknown field "val" and no field "value"`},
		{"an empty value", `{"key": "a", "value": "", "note": "x"}`, ""},
		{"a folder in a dump from ?recurse", `{"Key": "a/", "Flags": 0, "Value": null, "LockIndex": 0}`, ""},
		{"only known fields", `{"Key": "a/", "flags": 1}`, ""},
	} {
		keys, err := parseExport([]byte("[" + tt.entry + "]"))

		if tt.mistake == "" && (err != nil || len(keys) != 1) {
			t.Errorf("%s: got %d keys and the error %v, want the key", tt.name, len(keys), err)
		}
		if tt.mistake != "" && (err == nil || !strings.Contains(err.Error(), tt.mistake)) {
			t.Errorf("%s: got the error %v, want %q", tt.name, err, tt.mistake)
		}
	}
}

func TestALeadingSlashMergesNoKeys(t *testing.T) {
	for names, want := range map[string]string{"/a": "a", "/a a": "/a a", "a /a /b": "a /a b", "//a /a": "//a a", "/": "/"} {
		var entries, got []string
		for name := range strings.FieldsSeq(names) {
			entries = append(entries, `{"key": "`+name+`"}`)
		}

		keys, err := parseExport([]byte("[" + strings.Join(entries, ",") + "]"))
		for _, k := range keys {
			got = append(got, k.Key)
		}

		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got the keys %q and the error %v, want %s", names, got, err, want)
		}
	}
}
