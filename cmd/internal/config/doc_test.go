package config

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

// docText returns the pages of the manual that list the keys.
func docText(t *testing.T) string {
	t.Helper()

	all := ""
	for _, name := range []string{"configuration.md", "sources.md", "definitions.md"} {
		page, err := os.ReadFile("../../../contrib/docs/reference/" + name)
		if err != nil {
			t.Fatal(err)
		}
		all += string(page)
	}
	return all
}

// docRow is a table row of the manual: its cells by column heading.
type docRow map[string]string

// docRows returns the rows of the tables that have a column of this name.
func docRows(t *testing.T, column string) []docRow {
	t.Helper()
	var rows []docRow
	var head []string // of the current table; nil outside tables
	for line := range strings.Lines(docText(t)) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "|") {
			head = nil
			continue
		}
		cells := strings.Split(strings.Trim(line, "|"), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		switch {
		case head == nil:
			head = cells
			continue
		case len(cells) != len(head):
			t.Fatalf("%d cells under %d heads: %s", len(cells), len(head), line)
		case strings.HasPrefix(line, "|---") || !slices.Contains(head, column):
			continue
		}
		row := docRow{}
		for i, cell := range cells {
			row[head[i]] = cell
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		t.Fatalf("no table has a column %q", column)
	}
	return rows
}

var inBackticks = regexp.MustCompile("`([^`]+)`")

// backticked returns the texts in backticks.
func backticked(cell string) []string {
	var out []string
	for _, m := range inBackticks.FindAllStringSubmatch(cell, -1) {
		out = append(out, m[1])
	}
	return out
}

// docKeys returns the rows of the key tables, by key.
func docKeys(t *testing.T) map[string]docRow {
	t.Helper()
	out := map[string]docRow{}
	for _, row := range docRows(t, "meaning") {
		for _, key := range backticked(row["key"]) {
			if out[key] != nil {
				t.Errorf("%s has two rows", key)
			}
			out[key] = row
		}
	}
	return out
}

// definitionKeys returns the keys of a service or check as the manual writes them.
func definitionKeys(t reflect.Type, prefix string) []string {
	var out []string
	eachKey(t, "", func(names string, kind reflect.Type) {
		switch kind {
		case reflect.TypeFor[catalog.Weights](): // only its members have rows
			out = append(out, prefix+names+".passing", prefix+names+".warning")
			return
		case reflect.TypeFor[catalog.InstanceDNS](), reflect.TypeFor[catalog.Locality](), reflect.TypeFor[catalog.Guard](): // the same
			out = append(out, definitionKeys(kind, prefix+names+".")...)
			return
		case reflect.TypeFor[map[string]catalog.ServiceAddress]():
			out = append(out, prefix+names+".NAME.address", prefix+names+".NAME.port")
		}
		for name := range strings.SplitSeq(names, ",") { // a key and its aliases
			out = append(out, prefix+name)
		}
	})
	return out
}

// compare reports missing and extra elements of got.
func compare(t *testing.T, got, want []string) {
	t.Helper()
	for _, key := range want {
		if !slices.Contains(got, key) {
			t.Errorf("%s is not on the page", key)
		}
	}
	for _, key := range got {
		if !slices.Contains(want, key) {
			t.Errorf("the page names %s, which is none", key)
		}
	}
}

func TestDocNamesEveryKey(t *testing.T) {
	want := definitionKeys(reflect.TypeFor[catalog.ServiceDefinition](), "service.")
	want = append(want, definitionKeys(reflect.TypeFor[catalog.CheckDefinition](), "check.")...)
	want = append(want, definitionKeys(reflect.TypeFor[watchDefinition](), "watch.")...)
	eachKey(reflect.TypeFor[fileKeys](), "", func(key string, _ reflect.Type) { want = append(want, key) })
	compare(t, slices.Collect(maps.Keys(docKeys(t))), want)
}

// Setting a key to its documented default changes nothing.
func TestDocDefaults(t *testing.T) {
	plain, rows, tried := unchanged(), docKeys(t), 0
	eachKey(reflect.TypeFor[fileKeys](), "", func(key string, _ reflect.Type) {
		configured := backticked(rows[key]["default"])
		if len(configured) != 1 || rows[configured[0]] != nil { // the default is prose, or the value of another key
			return
		}
		tried++
		text := fileWith(t, key, json.RawMessage(configured[0]))
		got, problems := built(text)
		if len(problems) > 0 {
			t.Errorf("%s: %v", text, problems)
		}
		for _, d := range differences(got, plain) {
			t.Errorf("%s: %s", text, d)
		}
	})
	if tried < 30 {
		t.Errorf("only %d defaults were found", tried)
	}
}

// built returns the configuration that results from files.
func built(texts ...[]byte) (Config, decode.Problems) {
	b := newBuilder(LoadOptions{})
	for _, text := range texts {
		b.decode("f", text)
	}
	b.build()
	return b.cfg, b.problems
}

// The manual's reload column agrees with KeepFixed.
func TestDocReload(t *testing.T) {
	rows := docKeys(t)
	eachKey(reflect.TypeFor[fileKeys](), "", func(key string, kind reflect.Type) {
		documented := rows[key]["reload"]
		if documented == "-" || validatedOnly[key] {
			return
		}
		plain, _ := built(prerequisites(t, key))
		refused := false
		for _, value := range sampleValues(key, kind) {
			changed, _ := built(prerequisites(t, key), fileWith(t, key, value))
			refused = refused || len(KeepFixed(&plain, &changed)) > 0
		}
		if want := map[bool]string{true: "no", false: "yes"}[refused]; documented != want {
			t.Errorf("%s: reload is %q on the page, and really %q", key, documented, want)
		}
	})
}

func TestDocFlags(t *testing.T) {
	var got, want []string
	for _, row := range docRows(t, "flag") {
		flag, _, _ := strings.Cut(strings.Join(backticked(row["flag"]), ""), " ")
		got = append(got, flag+" of "+strings.Join(backticked(row["key"]), ""))
	}
	for _, f := range Flags {
		want = append(want, "-"+f.Name()+" of "+f.Key)
	}
	compare(t, got, want)
}

func TestDocForeignKeys(t *testing.T) {
	asWritten := strings.NewReplacer("SERVICE.", "service.", "CHECK.", "check.", "WATCH.", "watch.")
	for column, refused := range map[string]bool{"without effect": false, "refused": true} {
		t.Run(column, func(t *testing.T) {
			var got, want []string
			for _, row := range docRows(t, column) {
				got = append(got, backticked(row[column])...)
			}
			for _, g := range foreignGroups {
				if g.refused == refused {
					want = append(want, strings.Fields(asWritten.Replace(g.keys))...)
				}
			}
			compare(t, got, want)
		})
	}
}

func TestDocFormerKeys(t *testing.T) {
	var got, want []string
	for _, row := range docRows(t, "former") {
		got = append(got, decode.Fold(strings.Join(backticked(row["former"]), ""))+" is "+backticked(row["now"])[0])
	}
	for name, now := range formerKeys {
		table := name[:strings.LastIndexByte(name, '.')+1] // the successor is in the same table
		want = append(want, name+" is "+table+now.Key)
	}
	compare(t, got, want)
}
