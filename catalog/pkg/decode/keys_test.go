package decode_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/catalog/pkg/decode"
)

type level int

type pool struct {
	Join    []string `key:"join"`
	Max     int      `key:"max,most" reload:"no"`
	Derived string
}

// settings has a Go layout that differs from the document's.
type settings struct {
	LAN   pool              `key:"*" reload:"yes"`
	WAN   *pool             `key:"*_wan"`
	Timed pool              `key:"deep.timing.*" without:"join"`
	Level level             `key:"deep.level"`
	Meta  map[string]string `key:"meta"`
}

func layered(texts ...string) (settings, string) {
	s := settings{LAN: pool{Join: []string{"default"}, Max: 7}, WAN: &pool{}}
	var all decode.Problems
	var before []*decode.Positions
	opts := decode.Options{
		Given: func(at string) bool {
			return slices.ContainsFunc(before, func(p *decode.Positions) bool { return p.Has(at) })
		},
		Texts: map[reflect.Type]decode.TextReader{reflect.TypeFor[level](): func(at string, to any, text string) error {
			*to.(*level) = level(len(text))
			if text == "" {
				return errors.New(at + " is empty")
			}
			return nil
		}},
	}
	for _, text := range texts {
		opts.Positions = &decode.Positions{}
		all = append(all, decode.Decode("f", []byte(text), &s, opts)...)
		before = append(before, opts.Positions)
	}
	return s, all.Join("\n")
}

func TestDocumentsOverDocuments(t *testing.T) {
	for _, c := range []struct {
		name  string
		texts []string
		want  settings
	}{
		{"defaults stay", []string{`{}`, `{"join": null, "deep": null}`}, settings{LAN: pool{Join: []string{"default"}, Max: 7}, WAN: &pool{}}},
		{"the last scalar counts", []string{`{"max": 1, "max_wan": 5}`, `{"most": 2}`}, settings{LAN: pool{Join: []string{"default"}, Max: 2}, WAN: &pool{Max: 5}}},
		{"lists replace the default, then grow", []string{`{"join": ["a"]}`, `{"join": ["b", "c"], "join_wan": ["d"]}`},
			settings{LAN: pool{Join: []string{"a", "b", "c"}, Max: 7}, WAN: &pool{Join: []string{"d"}}}},
		{"maps join", []string{`{"meta": {"a": "1", "b": "1"}}`, `{"meta": {"b": "2"}}`},
			settings{LAN: pool{Join: []string{"default"}, Max: 7}, WAN: &pool{}, Meta: map[string]string{"a": "1", "b": "2"}}},
		{"objects without a struct", []string{`{"deep": {"level": "four", "timing": {"max": 3}}}`},
			settings{LAN: pool{Join: []string{"default"}, Max: 7}, WAN: &pool{}, Level: 4, Timed: pool{Max: 3}}},
	} {
		if got, problems := layered(c.texts...); problems != "" || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v\n%s", c.name, got, c.want, problems)
		}
	}
}

func TestProblemsOfSpreadKeys(t *testing.T) {
	for text, want := range map[string]string{
		`{"derived": "x"}`:                    "f:1:2: derived: unknown key",
		`{"deep": 1}`:                         "f:1:10: deep: wants an object, has a number",
		`{"deep": {"timing": {"join": []}}}`:  "f:1:22: deep.timing.join: unknown key",
		`{"deep": {"timing": {"maxx": 1}}}`:   `f:1:22: deep.timing.maxx: unknown key, did you mean "max"?`,
		`{"deep": {"levle": ""}}`:             `f:1:11: deep.levle: unknown key, did you mean "level"?`,
		`{"deep": {"level": 1}}`:              "f:1:20: deep.level: wants a string, has a number",
		`{"deep": {"level": ""}}`:             "f:1:20: deep.level: deep.level is empty",
		`{"max": 1, "most": 2}`:               "f:1:12: max: is given twice, first at 1:2",
		`{"deep": {}, "Deep": {"level": ""}}`: "f:1:14: deep: is given twice, first at 1:2",
	} {
		if _, got := layered(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestKeys(t *testing.T) {
	var got []string
	value := reflect.ValueOf(settings{WAN: &pool{Max: 9}})
	for _, k := range decode.Keys(value.Type()) {
		got = append(got, strings.Join(append([]string{k.Name}, k.Aliases...), ",")+" "+k.Type.String()+" "+k.Tag("reload"))
		if k.Name == "max_wan" && k.In(value).Int() != 9 {
			t.Errorf("%s is %v", k.Name, k.In(value))
		}
	}
	want := []string{"join []string yes", "max,most int no", "join_wan []string ", "max_wan,most_wan int no",
		"deep.timing.max,most int no", "deep.level decode_test.level ", "meta map[string]string "}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
