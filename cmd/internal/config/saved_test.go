package config

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"
)

// utf16Text encodes text as Windows does for "Unicode".
func utf16Text(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// Service files that Windows, editors or spreadsheets have saved define the same services, or the error names the
// cause.
func TestFileEncodings(t *testing.T) {
	every := func(old, text string) func(string) string {
		return func(s string) string { return strings.ReplaceAll(s, old, text) }
	}
	for _, c := range []struct {
		name  string
		save  func(string) string
		cause string // empty: the same services
	}{
		{"Windows line ends", every("\n", "\r\n"), ""},
		{"old Mac line ends", every("\n", "\r"), ""},
		{"mixed line ends", func(s string) string { return strings.Replace(s, "\n", "\r\n", 3) }, ""},
		{"byte order mark", func(s string) string { return "\ufeff" + s }, ""},
		{"no last line end", strings.TrimSpace, ""},
		{"blank lines", func(s string) string { return "\n \t\n" + s + "\n  \n\n" }, ""},
		{"tabs", every("  ", "\t"), ""},
		{"numbers as text", func(s string) string { return regexp.MustCompile(`\b808\d\b([,\n])`).ReplaceAllString(s, `"8080"$1`) }, "wants a number, has a string"},
		{"numbers with a point", func(s string) string {
			for _, port := range []string{"8080", "8081", "8082"} {
				s = strings.ReplaceAll(s, port+"\n", port+".0\n")
				s = strings.ReplaceAll(s, port+",", port+".0,")
			}
			return s
		}, ""},
		{"UTF-16", func(s string) string { return utf16Text(binary.LittleEndian, s) }, "is UTF-16 text; save it as UTF-8"},
		{"UTF-16 of other machines", func(s string) string { return utf16Text(binary.BigEndian, s) }, "is UTF-16 text; save it as UTF-8"},
		{"Latin-1", func(s string) string { return strings.ReplaceAll(s, "é", "\xe9") + "\n# \xe9" }, "is not UTF-8 text"},
		{"curly quotes", every(`"`, "\u201c"), "\u201c"},
		{"a page's fence", func(s string) string { return "```\n" + s + "```\n" }, "begins with ```"},
	} {
		files, err := filepath.Glob("testdata/saved/*")
		if err != nil || len(files) != 4 {
			t.Fatal(files, err)
		}
		for _, name := range files {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			good, err := loadFiles(t, []string{name})
			if err != nil || len(good.Services) == 0 {
				t.Fatal(name, err)
			}
			saved := write(t, file{filepath.Base(name), c.save(string(text))})
			got, err := loadFiles(t, []string{filepath.Join(saved, filepath.Base(name))})
			switch {
			case c.cause == "" && (err != nil || !reflect.DeepEqual(got.Services, good.Services)):
				t.Errorf("%s with %s: %v\n%+v", name, c.name, err, got.Services)
			case c.cause != "" && (err == nil || !strings.Contains(err.Error(), c.cause)):
				t.Errorf("%s with %s: %v, want %q", name, c.name, err, c.cause)
			}
		}
	}
}
