package levels

import (
	"encoding/json"
	"testing"
	"time"
)

type row struct {
	Name  string   `json:",omitempty"`
	Part  *part    `json:",omitempty"`
	Parts []part   `json:",omitempty"`
	Rules []*part  `json:",omitempty" level:"5"`
	Tags  []string `json:",omitempty" level:"7"`
}

type part struct {
	Port  int       `json:",omitempty"`
	Limit int       `json:",omitempty" level:"6"`
	Since time.Time `json:",omitzero" level:"6"`
}

func parse(t *testing.T, text string) (r *row) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAt(t *testing.T) {
	for _, c := range []struct {
		level     int
		row, want string
	}{
		{0, `null`, `null`},
		{0, `{"Name":"a","Part":{"Port":1}}`, `{"Name":"a","Part":{"Port":1}}`},
		{7, `{"Tags":["a"]}`, `{"Tags":["a"]}`},
		{6, `{"Name":"a","Tags":["a"]}`, `{"Name":"a"}`},
		{5, `{"Part":{"Port":1,"Limit":2,"Since":"2026-01-01T00:00:00Z"}}`, `{"Part":{"Port":1}}`},
		{5, `{"Parts":[{"Port":1},{"Limit":2},{"Limit":3}]}`, `{"Parts":[{"Port":1},{},{}]}`},
		{5, `{"Rules":[null,{"Port":1,"Limit":2}]}`, `{"Rules":[null,{"Port":1}]}`},
		{4, `{"Rules":[{"Port":1,"Limit":2}]}`, `{}`},
	} {
		in := parse(t, c.row)
		out := At(c.level, in)
		if got, err := json.Marshal(out); err != nil || string(got) != c.want || (in == out) != (c.row == c.want) {
			t.Errorf("%s at level %d is %s, want %s; copied: %v, error: %v", c.row, c.level, got, c.want, in != out, err)
		}
		if after, err := json.Marshal(in); err != nil || string(after) != c.row {
			t.Errorf("%s has become %s: %v", c.row, after, err)
		}
	}
}

func TestPlainRowsCostNoAllocation(t *testing.T) {
	r := parse(t, `{"Part":{"Port":1},"Parts":[{}]}`)
	if n := testing.AllocsPerRun(10, func() { SameAfter(4, r, At(4, r)) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestSameAfter(t *testing.T) {
	for _, c := range []struct {
		level int
		a, b  string
		same  bool
	}{
		{4, `{"Name":"a","Part":{"Port":1},"Tags":[]}`, `{}`, true},
		{5, `{"Part":{"Limit":1}}`, `{}`, false},
		{5, `{"Part":{"Limit":1}}`, `{"Part":{"Limit":2}}`, false},
		{6, `{"Part":{"Limit":1}}`, `{"Part":{"Limit":2}}`, true},
		{5, `{"Parts":[{},{"Limit":1}]}`, `{"Parts":[{}]}`, false},
		{4, `{"Rules":[{"Port":1}]}`, `{"Rules":[{"Port":2}]}`, false},
		{5, `{"Rules":[{"Port":1}]}`, `{"Rules":[{"Port":2}]}`, true},
		{5, `{"Part":{"Since":"2026-01-01T00:00:00Z"}}`, `{"Part":{"Since":"2026-01-01T00:00:00+00:00"}}`, true},
	} {
		a, b := parse(t, c.a), parse(t, c.b)
		if SameAfter(c.level, a, b) != c.same || SameAfter(c.level, b, a) != c.same {
			t.Errorf("%s and %s after level %d: want %v", c.a, c.b, c.level, c.same)
		}
	}
}
