package catalog

import (
	"runtime"
	"strings"
	"testing"
	"weak"
)

func TestStoredPatternsDoNotStayCompiled(t *testing.T) {
	query := &PreparedQuery{Template: &QueryTemplate{Regexp: `^(\w+)-db$`}, Service: ServiceQuery{Service: "${match(1)}"}}
	query.Compile()
	event := &Event{NodeFilter: "^web"}
	event.Compile()

	for range 2 {
		if got := query.Render("shop-db").Service.Service; got != "shop" {
			t.Errorf("the template gives the service %q", got)
		}
		if !event.Matches("web1", nil) || event.Matches("db1", nil) {
			t.Error("the event matches the wrong nodes")
		}

		ofQuery, ofEvent := weak.Make(query.pattern.Regexp()), weak.Make(event.filters.node.Regexp())
		runtime.GC()
		if ofQuery.Value() != nil || ofEvent.Value() != nil {
			t.Error("a compiled pattern has survived a garbage collection")
		}
	}
}

func TestObservedChecksNeedSmallPatterns(t *testing.T) {
	large := "(?:" + strings.Repeat("a", 100) + "){1000}"
	for _, c := range []struct {
		name   string
		now    CheckDefinition
		former *CheckDefinition
		want   Code
	}{
		{name: "an ordinary pattern", now: CheckDefinition{ExpectBody: `"status":\s*"\pL{2,8}".{0,1000}`}},
		{name: "a large expect_body", now: CheckDefinition{ExpectBody: large}, want: TooLarge},
		{name: "a large expect", now: CheckDefinition{Expect: large}, want: TooLarge},
		{name: "a large one beside a small one", now: CheckDefinition{ExpectBody: "a", Expect: large}, want: TooLarge},
		{name: "the one that it has", now: CheckDefinition{Expect: large}, former: &CheckDefinition{Expect: large}},
		{name: "another large one", now: CheckDefinition{Expect: large + "b"}, former: &CheckDefinition{Expect: large}, want: TooLarge},
	} {
		if err := c.now.RequireSmallPattern("c", c.former); CodeOf(err) != c.want {
			t.Errorf("%s: %v, want the code %q", c.name, err, c.want)
		}
	}
}
