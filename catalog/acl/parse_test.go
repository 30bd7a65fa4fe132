package acl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestParseRules(t *testing.T) {
	app := Rule{Resource: Key, Name: "app/", Prefix: true, Level: Read}
	db := Rule{Resource: Key, Name: "db", Level: Write}
	for _, c := range []struct {
		name, text string
		want       []Rule
	}{
		{"empty", "", nil},
		{"comment", "# nothing yet", nil},
		{"block", `key_prefix "app/" { policy = "read" }`, []Rule{app}},
		{"blocks of one name", "key_prefix \"app/\" {\n  policy = \"read\"\n}\nkey_prefix \"b\" {\n  policy = \"list\"\n}", []Rule{app, {Resource: Key, Name: "b", Prefix: true, Level: List}}},
		{"on one line", `key_prefix "app/" {policy="read"} key "db" {policy="write"}`, []Rule{app, db}},
		{"with commas", `acl = "read", operator = "write"`, []Rule{{Resource: ACL, Prefix: true, Level: Read}, {Resource: Operator, Prefix: true, Level: Write}}},
		{"comments between", "# a\nkey_prefix \"app/\" { policy = \"read\" } // b\n/* c */ key \"db\" { policy = \"write\" } # d", []Rule{app, db}},
		{"labels inside", `key_prefix = { "app/" = { policy = "read" } }`, []Rule{app}},
		{"quoted block name", `"key_prefix" "app/" { "policy" = "read" }`, []Rule{app}},
		{"object", `{"key_prefix": {"app/": {"policy": "read"}}, "key": {"db": {"policy": "write"}}}`, []Rule{db, app}},
		{"objects in lists", `{"key_prefix": [{"app/": [{"policy": "read"}]}], "key": [{"db": {"policy": "write"}}]}`, []Rule{db, app}},
		{"any case", `KEY "db" { Policy = "WRITE" }`, []Rule{db}},
		{"byte order mark and CRLF", "\ufeffkey \"db\" {\r\n  policy = \"write\"\r\n}\r\nacl = \"\"\r\n", []Rule{db}},
		{"escapes in labels", `key "a\"b" { policy = "read" }`, []Rule{{Resource: Key, Name: `a"b`, Level: Read}}},
		{"what only Consul has", `mesh = "write" peering = "read" identity "x" { policy = "read" } namespace_prefix "" { acl = "write" }
			partition "default" { key "a" { policy = "write" } } service "" { policy = "deny" intentions = "write" }
			key "db" { policy = "write" sentinel { code = "x" } }`,
			[]Rule{{Resource: Service, Level: Deny}, db}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := ParseRules(c.text)
			if err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %+v, %v; want %+v", got, err, c.want)
			}
		})
	}
}

func TestParseRulesFaults(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"misspelt resource", "acl = \"read\"\n  key_prefx \"a\" {\n policy = \"read\" }", `2:3: key_prefx: unknown key, did you mean "key_prefix"?`},
		{"misspelt in JSON", `{"acl": "read", "servce": {}}`, `1:17: servce: unknown key, did you mean "service"?`},
		{"second on the line", `acl = "read" é = "read"`, `1:14: "é": unknown key`},
		{"level", "key \"a\" {}\nnode \"n\" {\n  policy = \"raed\"\n}", `1:5: key "a": has no policy, write "deny", "read", "list" or "write"; 2:6: node "n": unknown policy "raed", write "deny", "read" or "write"`},
		{"list for others", `service "a" { policy = "list" }`, `1:9: service "a": unknown policy "list", write "deny", "read" or "write"`},
		{"level of acl", `acl = "yes"`, `1:7: acl: unknown policy "yes", write "deny", "read" or "write"`},
		{"acl with a block", `acl { policy = "read" }`, `1:5: acl: wants a string, has an object`},
		{"no label", `key { policy = "read" }`, `1:5: key: needs a label: key "NAME" { policy = "read" }`},
		{"neither", `key_prefix = "read"`, `1:14: key_prefix: needs a label: key_prefix "NAME" { policy = "read" }`},
		{"other key", `session "n" { polcy = "read" }`, `1:9: session "n": unknown key "polcy", a rule has the key "policy"`},
		{"not closed", "acl = \"read\"\nkey \"a\" {\n", `2:9: '{' is not closed (read as HCL)`},
		{"not HCL", "acl = read", `1:7: text needs quotes: "read" (read as HCL)`},
		{"not JSON", `{"acl": }`, `1:9: `},
		{"label with a line break", `key "a\nb" { policy = "x" }`, `1:5: key "a\nb": unknown policy "x", write "deny", "read", "list" or "write"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := ParseRules(c.text)
			if want := "Failed to parse ACL rules: " + c.want; err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("got  %v\nwant %s", err, want)
			}
		})
	}
}

func TestParseRulesLimits(t *testing.T) {
	var many strings.Builder
	for i := range MaxRules + 1 {
		fmt.Fprintf(&many, "key \"%d\" {policy=\"read\"}", i)
	}
	for name, text := range map[string]string{
		"number": many.String(),
		"size":   strings.Repeat(" ", MaxRulesSize+1),
	} {
		if _, err := ParseRules(text); err == nil || err.(*Error).Code != TooLarge {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The same rules parse alike in every form that people and programs write.
func TestParseRulesInAnyForm(t *testing.T) {
	label := rapid.StringMatching(`[a-z/."\\ é{}#]{0,6}`)
	rapid.Check(t, func(t *rapid.T) {
		var want []Rule
		var hcl strings.Builder
		objects, lists := map[string]map[string]any{}, map[string][]any{}
		for range rapid.IntRange(0, 12).Draw(t, "rules") {
			r := Rule{Resource: rapid.SampledFrom([]Resource{Key, Service, Agent, Query}).Draw(t, "resource"), Name: label.Draw(t, "label")}
			r.Prefix, r.Level = rapid.Bool().Draw(t, "prefix"), rapid.SampledFrom([]Level{Deny, Read, Write}).Draw(t, "level")
			block, _, _ := strings.Cut(r.label(), " ")
			if _, twice := objects[block][r.Name]; twice {
				continue
			}
			want = append(want, r)
			space := rapid.SampledFrom([]string{" ", "\n", "\r\n", " # }\n", "/* { */", "\t// \"\n"})
			fmt.Fprintf(&hcl, "%s %s {%spolicy = %q%s}%s", block, strconv.Quote(r.Name), space.Draw(t, "space"), r.Level, space.Draw(t, "space"), space.Draw(t, "space"))
			body := map[string]any{"policy": r.Level.String()}
			if objects[block] == nil {
				objects[block] = map[string]any{}
			}
			objects[block][r.Name] = body
			lists[block] = append(lists[block], map[string]any{r.Name: []any{body}})
		}
		order := func(a, b Rule) int { return strings.Compare(a.String(), b.String()) }
		slices.SortFunc(want, order)
		for _, form := range []any{hcl.String(), objects, lists} {
			text, ok := form.(string)
			if !ok {
				data, err := json.Marshal(form)
				if err != nil {
					t.Fatal(err)
				}
				text = string(data)
			}
			got, err := ParseRules(text)
			slices.SortFunc(got, order)
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("%v\n%s\ngot  %v\nwant %v", err, text, got, want)
			}
		}
	})
}

// FuzzParseRules checks that no text panics, and that an error is one line with a position in the text.
func FuzzParseRules(f *testing.F) {
	for _, seed := range []string{
		"", `acl = "read"`, `key_prefix "a" { policy = "list" } key "b" { policy = "x" }`, `{"key": [{"a": [{"policy": "read"}]}]}`,
		"key \"a\" {", "}", "[]", "key <<E\nx\nE\n { policy = \"read\" }", "a = -", "/*", "key \"a\" { policy = [\"read\"] }",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := ParseRules(text)
		if err != nil {
			var line, column int
			if strings.ContainsAny(err.Error(), "\n\r") {
				t.Fatalf("more than a line: %q", err)
			}
			n, _ := fmt.Sscanf(err.Error(), "Failed to parse ACL rules: %d:%d:", &line, &column)
			if n == 2 && (line < 1 || column < 1 || line > strings.Count(text, "\n")+strings.Count(text, "\r")+2) {
				t.Fatalf("outside the text: %v", err)
			}
			return
		}
		a := Compile(Deny, rules)
		for _, r := range rules {
			a.Decide(r.Resource, r.Name)
		}
	})
}

func TestNewPolicyWithManyLabels(t *testing.T) {
	for rules, want := range map[string]string{
		`key "a" { policy = "read" } operator = "read" key "b" { policy = "read" }`: "",
		"key " + strings.Repeat("a ", 100) + "{}":                                   "1:35: a block has too many labels",
		"key " + strings.Repeat(`"a" /**/ `, 100) + "{}":                            "too many labels",
		"namespace " + strings.Repeat("a ", 100) + "{}":                             "too many labels",
	} {
		_, err := Tables{}.policyChange(Policy{Name: "p", Rules: rules}, false)
		if (err == nil) != (want == "") || err != nil && (CodeOf(err) != Invalid || !strings.Contains(err.Error(), want)) {
			t.Errorf("%.40s: %v, want %q", rules, err, want)
		}
	}
}

// Earlier releases accepted these policies. They keep their meaning, and take memory in proportion to their size.
func TestStoredPolicyWithLongPaths(t *testing.T) {
	for _, rules := range []string{
		`key "a" { policy = "read" sentinel ` + strings.Repeat("a ", 8000) + "{} }",
		`key "` + strings.Repeat("a", 16000) + `" { policy = "read" sentinel = [` + strings.Repeat("1,", 8000) + "] }",
	} {
		var before, after runtime.MemStats
		p := Policy{Rules: rules}
		runtime.ReadMemStats(&before)
		p.compile("p")
		runtime.ReadMemStats(&after)
		if p.err != nil || len(p.rules) != 1 || p.rules[0].Level != Read {
			t.Errorf("%.40s: %d rules, %v", rules, len(p.rules), p.err)
		}
		if took := (after.TotalAlloc - before.TotalAlloc) >> 20; took > 40 {
			t.Errorf("%.40s: took %d MiB", rules, took)
		}
	}
}
