package packed

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestRow(t *testing.T) {
	long := strings.Repeat("0123456789abcdef", 2048) // its length takes three bytes
	for _, body := range []string{"", "x", "a text of some length", long} {
		var w Writer
		w.Text("web-17")
		w.Text(body)
		w.Text("web")
		w.Uint(1 << 63)
		w.Int(-1)
		w.Bool(true)
		w.Texts([]string{"v1", "", "serfHealth"})
		w.Texts(nil)
		w.Map(map[string]string{"a": "b", "": "c"})
		w.Map(nil)
		extra := &struct{}{}
		for _, row := range []*Row[int]{Pack[int](&w, nil), Pack[int](&w, extra)} {
			if row.Key(0) != "web-17" || row.Key(1) != body || row.Key(2) != "web" {
				t.Fatalf("keys %q %.20q %q", row.Key(0), row.Key(1), row.Key(2))
			}
			r := row.Read()
			r.SkipText()
			r.SkipText()
			if s, n, i, b := r.Text(), r.Uint(), r.Int(), r.Bool(); s != "web" || n != 1<<63 || i != -1 || !b {
				t.Fatal(s, n, i, b)
			}
			list, none, m, empty := r.Texts(), r.Texts(), r.Map(), r.Map()
			if !slices.Equal(list, []string{"v1", "", "serfHealth"}) || none != nil || !maps.Equal(m, map[string]string{"a": "b", "": "c"}) || empty != nil {
				t.Fatal(list, none, m, empty)
			}
			if r.at != len(w.body) {
				t.Errorf("read %d of %d bytes", r.at, len(w.body))
			}
		}
	}
}

func TestExtra(t *testing.T) {
	var w Writer
	w.Text("a")
	if row := Pack[int](&w, nil); row.Extra() != nil {
		t.Error(row.Extra())
	}
	if row := Pack[int](&w, t); row.Extra() != any(t) {
		t.Error(row.Extra())
	}
}

func TestProse(t *testing.T) {
	for s, maxSize := range map[string]int{
		"": 2, "anything": 10, "Service 'web' check": 12, "HTTP GET http://10.0.0.1:80/: 200 OK Output: ok": 30,
		"HTTP GET http://a: 200 OK: 200 OK: 200 OK: 200 OK: 200 OK: 200 OK: 200 OK": 60, ": 200 OK": 4, "' check' check": 8,
	} {
		var w Writer
		w.Prose(s)
		w.Text("next")
		r := Pack[int](&w, nil).Read()
		if got, next := r.Prose(), r.Text(); got != s || next != "next" {
			t.Errorf("%q became %q, then %q", s, got, next)
		}
		if n := len(w.body) - len("next") - 1; n > maxSize {
			t.Errorf("%q takes %d bytes", s, n)
		}
	}
	if phrases[0] != "Service '" || phrases[len(phrases)-1] != ": Success" {
		t.Errorf("phrases are %q", phrases)
	}
}

// Repeated and common strings are stored as references.
func TestRepetition(t *testing.T) {
	var w Writer
	w.Text("service-00042-3")
	before := len(w.body)
	for _, s := range []string{"service-00042", "http", "passing"} {
		w.Text(s)
	}
	if n := len(w.body) - before; n > 6 {
		t.Errorf("three repetitions take %d bytes", n)
	}
}

// A writer that searched all of a row for each string would take quadratic time. Such a search shows in the row's size.
func TestOnlyTheStartOfARowIsSearched(t *testing.T) {
	const text = "a text that is written twice"

	for _, tc := range []struct {
		name         string
		bytesBefore  int
		wantsOneCopy bool
	}{
		{"near the start", maxSearchedBytes / 2, true},
		{"far from the start", maxSearchedBytes, false},
	} {
		w := NewWriter(nil)
		w.Texts([]string{strings.Repeat("x", tc.bytesBefore), text, text})

		if copies := strings.Count(w.written(), text); (copies == 1) != tc.wantsOneCopy {
			t.Errorf("%s: the row has %d copies of the text", tc.name, copies)
		}
	}
}
