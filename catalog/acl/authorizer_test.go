package acl

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "muster/contrib/testkit/testseed"
)

func mustParse(t testing.TB, texts ...string) [][]Rule {
	t.Helper()
	var all [][]Rule
	for i, text := range texts {
		rules, err := ParseRules(text)
		if err != nil {
			t.Fatal(err)
		}
		for j := range rules {
			rules[j].Policy = fmt.Sprintf("p%d", i)
		}
		all = append(all, rules)
	}
	return all
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		name     string
		policies []string
		fallback Level
		resource Resource
		object   string
		want     string
	}{
		{"no rules", nil, Deny, Key, "a", `default policy = deny`},
		{"no rules, open", nil, Write, Key, "a", `default policy = write`},
		{"nobody makes tokens by default", nil, Write, ACL, "", `default policy = deny`},
		{"operator is open by default", nil, Write, Operator, "", `default policy = write`},
		{"without a label", []string{`acl = "read"`}, Deny, ACL, "", `acl = read in policy "p0"`},
		{"longest prefix weakens", []string{`key_prefix "a" {policy="write"} key_prefix "ab" {policy="read"}`}, Deny, Key, "abc", `key_prefix "ab" = read in policy "p0"`},
		{"longest prefix strengthens", []string{`key_prefix "a" {policy="deny"} key_prefix "ab" {policy="write"}`}, Deny, Key, "abc", `key_prefix "ab" = write in policy "p0"`},
		{"exact before prefix", []string{`key "ab" {policy="read"} key_prefix "ab" {policy="write"}`}, Deny, Key, "ab", `key "ab" = read in policy "p0"`},
		{"exact is not a prefix", []string{`key "ab" {policy="read"}`}, Deny, Key, "abc", `default policy = deny`},
		{"app is a prefix of apple", []string{`key_prefix "app" {policy="read"}`}, Deny, Key, "apple", `key_prefix "app" = read in policy "p0"`},
		{"empty prefix", []string{`key_prefix "" {policy="read"}`}, Deny, Key, "", `key_prefix "" = read in policy "p0"`},
		{"deny before write", []string{`key "a" {policy="write"}`, `key "a" {policy="deny"}`}, Write, Key, "a", `key "a" = deny in policy "p1"`},
		{"write before list", []string{`key "a" {policy="list"}`, `key "a" {policy="write"}`}, Deny, Key, "a", `key "a" = write in policy "p1"`},
		{"list before read", []string{`key "a" {policy="list"}`, `key "a" {policy="read"}`}, Deny, Key, "a", `key "a" = list in policy "p0"`},
		{"first of equals", []string{`key "a" {policy="read"}`, `key "a" {policy="read"}`}, Deny, Key, "a", `key "a" = read in policy "p0"`},
		{"services regardless of case", []string{`service "Web" {policy="read"}`}, Deny, Service, "wEB", `service "Web" = read in policy "p0"`},
		{"nodes regardless of case", []string{`node_prefix "DB-" {policy="read"}`}, Deny, Node, "db-1", `node_prefix "DB-" = read in policy "p0"`},
		{"queries regardless of case", []string{`query "db" {policy="deny"}`}, Write, Query, "DB", `query "db" = deny in policy "p0"`},
		{"keys by case", []string{`key "A" {policy="read"}`}, Deny, Key, "a", `default policy = deny`},
		{"deny regardless of case", []string{`service "Web" {policy="write"}`, `service "WEB" {policy="deny"}`}, Deny, Service, "web", `service "WEB" = deny in policy "p1"`},
		{"another resource", []string{`key_prefix "" {policy="write"}`}, Deny, Service, "a", `default policy = deny`},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := Compile(c.fallback, mustParse(t, c.policies...)...)
			if got := a.Decide(c.resource, c.object).String(); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestDecideBelow(t *testing.T) {
	const rules = `
		key_prefix "app/"        { policy = "write" }
		key        "app/secret"  { policy = "read" }
		key_prefix "app/open/"   { policy = "write" }
		key_prefix "app/open/x/" { policy = "deny" }
		key_prefix "app/tmp/"    { policy = "write" }
		key        "lone"        { policy = "write" }`
	a := Compile(Deny, mustParse(t, rules)...)
	for prefix, want := range map[string]string{
		"":            `default policy = deny`,
		"app":         `default policy = deny`,
		"app/":        `key_prefix "app/open/x/" = deny in policy "p0"`,
		"app/s":       `key "app/secret" = read in policy "p0"`,
		"app/secret":  `key "app/secret" = read in policy "p0"`,
		"app/secret/": `key_prefix "app/" = write in policy "p0"`,
		"app/tmp":     `key_prefix "app/" = write in policy "p0"`,
		"app/tmp/":    `key_prefix "app/tmp/" = write in policy "p0"`,
		"app/tmp/a":   `key_prefix "app/tmp/" = write in policy "p0"`,
		"lone":        `default policy = deny`, // it is no prefix rule, and "lonely" has none
	} {
		if got := a.DecideBelow(Key, prefix).String(); got != want {
			t.Errorf("%q: got %s, want %s", prefix, got, want)
		}
	}
}

// naive decides by looking at every rule.
func naive(rules []Rule, fallback Level, r Resource, name string) Level {
	best, length := fallback, -1
	if r == ACL {
		best = Deny
	}
	for _, rule := range rules {
		label, object := rule.Name, name
		if r.folds() {
			label, object = strings.ToLower(label), strings.ToLower(object)
		}
		rank := 2 * len(label)
		switch {
		case rule.Resource != r:
			continue
		case label == object && !rule.Prefix:
			rank++
		case !rule.Prefix || !strings.HasPrefix(object, label):
			continue
		}
		if rank > length || rank == length && rule.Level.overrides(best) {
			best, length = rule.Level, rank
		}
	}
	return best
}

// The compiled tree must match a scan of the rules.
func TestDecideAsNaive(t *testing.T) {
	names := rapid.StringMatching(`[abAB/]{0,5}`)
	resources := rapid.SampledFrom([]Resource{Key, Service, ACL, Event})
	rule := rapid.Custom(func(t *rapid.T) Rule {
		r := Rule{Resource: resources.Draw(t, "resource"), Level: Level(rapid.IntRange(0, 3).Draw(t, "level")), Prefix: true}
		if r.Resource.Named() {
			r.Name, r.Prefix = names.Draw(t, "name"), rapid.Bool().Draw(t, "prefix")
		}
		return r
	})
	rapid.Check(t, func(t *rapid.T) {
		rules := rapid.SliceOfN(rule, 0, 20).Draw(t, "rules")
		fallback := rapid.SampledFrom([]Level{Deny, Write}).Draw(t, "fallback")
		half := len(rules) / 2
		a := Compile(fallback, rules[:half], rules[half:])
		r, name := resources.Draw(t, "resource"), names.Draw(t, "name")
		if !r.Named() {
			name = ""
		}
		if got, want := a.Decide(r, name).Level, naive(rules, fallback, r, name); got != want {
			t.Fatalf("%v %q: got %v, want %v", r, name, got, want)
		}
		// Try every label below the prefix, and one name without an exact rule.
		least := naive(rules, fallback, r, name+"~")
		for _, rule := range rules {
			label, prefix := rule.Name, name
			if r.folds() {
				label, prefix = strings.ToLower(label), strings.ToLower(prefix)
			}
			if rule.Resource == r && strings.HasPrefix(label, prefix) {
				least = min(least, naive(rules, fallback, r, label), naive(rules, fallback, r, label+"~"))
			}
		}
		got := a.DecideBelow(r, name).Level
		if got != least {
			t.Fatalf("%v below %q: got %v, want %v", r, name, got, least)
		}
	})
}

func TestDecideAllocatesNothing(t *testing.T) {
	a := Compile(Deny, mustParse(t, `service_prefix "Web" {policy="read"} key "a/b" {policy="write"}`)...)
	if n := testing.AllocsPerRun(100, func() {
		a.Decide(Service, "WEB-1")
		a.Decide(Key, "a/b")
		a.DecideBelow(Key, "a/")
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkDecide(b *testing.B) {
	for _, n := range []int{1, 100, 5000} {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, "key_prefix \"team-%d/app/\" { policy = \"read\" }\n", i)
		}
		a := Compile(Deny, mustParse(b, text.String())...)
		b.Run(fmt.Sprintf("rules=%d", n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				a.Decide(Key, "team-0/app/config/database/password")
			}
		})
	}
}

func TestRequireAny(t *testing.T) {
	for _, tt := range []struct {
		rules    string
		fallback Level
		want     bool
	}{
		{``, Deny, false},
		{``, Write, true},
		{`node "a" { policy = "deny" }`, Write, true},
		{`node_prefix "" { policy = "read" }`, Write, false},
		{`node_prefix "" { policy = "read" } node "ab" { policy = "write" } node "ac" { policy = "deny" }`, Deny, true},
		{`node_prefix "a" { policy = "write" }`, Deny, true},
		{`node "a" { policy = "write" } node "a" { policy = "deny" }`, Deny, false},
		{`service "a" { policy = "write" }`, Deny, false},
	} {
		rules, err := ParseRules(tt.rules)
		if err != nil {
			t.Fatal(err)
		}
		if err := (Caller{Authorizer: Compile(tt.fallback, rules)}).RequireAny(Node, Write); (err == nil) != tt.want {
			t.Errorf("%s, default %v: %v", tt.rules, tt.fallback, err)
		}
	}
}
