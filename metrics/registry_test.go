package metrics

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
)

// maxListedValues is the most label values that the manual lists.
const maxListedValues = 12

// withUnused returns a registry that exports every combination of labels.
func withUnused() *Registry {
	r := New(Build{})
	r.ExportUnused()
	return r
}

// oneOfEach makes a scrape export all series about services and checks.
var oneOfEach = Health{
	Server: true, Services: []Service{{Name: "web"}}, Checks: []Check{{Service: "web", ID: "up"}},
	Roles: []Role{{Service: "web", Tag: "primary"}},
}

// row formats a metric family as a row of the manual's table.
func row(f *dto.MetricFamily) string {
	values := map[string][]string{}
	var names []string
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			if values[l.GetName()] == nil {
				names = append(names, l.GetName())
			}
			values[l.GetName()] = append(values[l.GetName()], l.GetValue())
		}
	}
	var labels []string
	for _, name := range names {
		all := slices.Compact(slices.Sorted(slices.Values(values[name])))
		label := "`" + name + "`"
		if len(all) > 1 && len(all) <= maxListedValues {
			label += ": " + strings.Join(all, ", ")
		}
		labels = append(labels, label)
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |", f.GetName(), strings.ToLower(f.GetType().String()), strings.Join(labels, "; "), f.GetHelp())
}

// TestEverySeriesIsDocumented keeps the table in contrib/docs/reference/metrics.md equal to the registry.
func TestEverySeriesIsDocumented(t *testing.T) {
	families, err := withUnused().gathererWith(oneOfEach).Gather()
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), "muster_") {
			want = append(want, row(f))
		}
	}
	const page = "../contrib/docs/reference/metrics.md"
	var got []string
	for line := range strings.Lines(readFile(t, page)) {
		if strings.HasPrefix(line, "| `muster_") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("%s lacks this row:\n%s", page, line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("%s has a row for what there is not:\n%s", page, line)
		}
	}
	if len(got) == len(want) && !slices.Equal(got, want) {
		t.Errorf("the rows of %s are not in the order of their names", page)
	}
}

var (
	seriesName = regexp.MustCompile(`\b(?:muster|process|go)_[a-z_]+\b`)
	selector   = regexp.MustCompile(`\b(muster_[a-z_]+)\{([^}]*)\}`)
	matcher    = regexp.MustCompile(`(\w+)(=~|=)"([^"]*)"`)
)

// knownSeries returns the registry's families by every name that a query may use.
func knownSeries(t *testing.T) map[string]*dto.MetricFamily {
	t.Helper()
	families, err := withUnused().gathererWith(oneOfEach).Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]*dto.MetricFamily{}
	for _, f := range families {
		if f.GetType() != dto.MetricType_HISTOGRAM {
			out[f.GetName()] = f
			continue
		}
		for _, suffix := range []string{"_bucket", "_count", "_sum"} {
			out[f.GetName()+suffix] = f
		}
	}
	return out
}

// has reports whether a series of the family has this label value.
func has(f *dto.MetricFamily, label, value string) bool {
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			if l.GetName() == label && l.GetValue() == value {
				return true
			}
		}
	}
	return false
}

// unknownNames returns the series, labels and values in a query that no agent exports.
func unknownNames(query string, known map[string]*dto.MetricFamily) (out []string) {
	for _, name := range seriesName.FindAllString(query, -1) {
		if known[name] == nil {
			out = append(out, "there is no series "+name)
		}
	}
	for _, s := range selector.FindAllStringSubmatch(query, -1) {
		f := known[s[1]]
		for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
			if f == nil || m[1] == "job" || m[1] == "instance" { // Prometheus adds these
				continue
			}
			for value := range strings.SplitSeq(m[3], "|") {
				if !has(f, m[1], value) {
					out = append(out, fmt.Sprintf("%s has no %s %q", s[1], m[1], value))
				}
			}
		}
	}
	return out
}

// The dashboard queries only series that exist. An empty panel would look like a system without traffic.
func TestDashboardUsesKnownSeries(t *testing.T) {
	text, err := os.ReadFile("../contrib/grafana/muster.json")
	if err != nil {
		t.Fatal(err)
	}
	var board struct {
		Panels []struct {
			ID      int
			Type    string
			Title   string
			Targets []struct{ Expr string }
		}
		Templating struct {
			List []struct{ Type, Query string }
		}
	}
	if err := json.Unmarshal(text, &board); err != nil {
		t.Fatal(err)
	}
	known, ids, queries := knownSeries(t), map[int]bool{}, 0
	for _, p := range board.Panels {
		if ids[p.ID] {
			t.Errorf("two panels have the id %d", p.ID)
		}
		ids[p.ID] = true
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("%s: no query", p.Title)
		}
		for _, q := range p.Targets {
			queries++
			for _, fault := range unknownNames(q.Expr, known) {
				t.Errorf("%s: %s: %s", p.Title, q.Expr, fault)
			}
		}
	}
	for _, v := range board.Templating.List {
		for _, fault := range unknownNames(v.Query, known) {
			t.Errorf("%s: %s", v.Query, fault)
		}
	}
	if queries < 20 {
		t.Errorf("only %d queries were found", queries)
	}
}

// A stat panel must not stay green when its data stops. With a range query, Grafana shows the last value in the range.
// Without a mapping for null, it paints an empty result in the colour of the lowest threshold.
func TestDashboardShowsMissingData(t *testing.T) {
	type result struct{ Text, Color string }
	type options struct {
		Match  string
		Result result
	}
	type mapping struct {
		Type    string
		Options options
	}
	var board struct {
		Panels []struct {
			Type, Title string
			Targets     []struct{ Instant, Range bool }
			FieldConfig struct{ Defaults struct{ Mappings []mapping } }
		}
	}
	if err := json.Unmarshal([]byte(readFile(t, "../contrib/grafana/muster.json")), &board); err != nil {
		t.Fatal(err)
	}

	noData := mapping{"special", options{"null", result{"no data", "gray"}}}
	stats := 0
	for _, p := range board.Panels {
		if p.Type != "stat" {
			continue
		}
		stats++

		for _, q := range p.Targets {
			if !q.Instant || q.Range {
				t.Errorf("%s: a range query keeps an old value; use an instant query", p.Title)
			}
		}
		if !slices.Contains(p.FieldConfig.Defaults.Mappings, noData) {
			t.Errorf("%s: the mapping %+v is missing", p.Title, noData)
		}
	}
	if stats == 0 {
		t.Error("no stat panel was found")
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The alert rules use only series that exist, or they would never fire. promtool and contrib/test/alerts.sh test their
// logic.
func TestAlertsUseKnownSeries(t *testing.T) {
	rules := regexp.MustCompile(`description: .*`).ReplaceAllString(readFile(t, "../contrib/prometheus/alerts.yml"), "")
	for _, fault := range unknownNames(rules, knownSeries(t)) {
		t.Error(fault)
	}
}

func TestEveryAlertHasATestAndARunbookSection(t *testing.T) {
	tests, runbook := readFile(t, "../contrib/prometheus/alerts_test.yml"), readFile(t, "../contrib/docs/fix/runbook.md")
	tests += readFile(t, "../contrib/prometheus/days_test.yml")
	rules := strings.Split(readFile(t, "../contrib/prometheus/alerts.yml"), "- alert: ")[1:]
	if len(rules) < 10 {
		t.Errorf("only %d rules were found", len(rules))
	}
	for _, rule := range rules {
		name, _, _ := strings.Cut(rule, "\n")
		if !strings.Contains(tests, name+`"`) && !strings.Contains(tests, "alertname: "+name) {
			t.Errorf("%s has no test", name)
		}
		if link := `runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#` + strings.ToLower(name) + `"`; !strings.Contains(rule, link) {
			t.Errorf("%s lacks %s", name, link)
		}
		if !strings.Contains(runbook, "\n## "+name+"\n") {
			t.Errorf("runbook.md lacks the heading %s", name)
		}
	}
}

// TestUnknownNamesAreFound shows that the tests above can fail.
func TestUnknownNamesAreFound(t *testing.T) {
	for query, want := range map[string]string{
		`sum(rate(muster_dns_querys_total[5m]))`:                   "there is no series muster_dns_querys_total",
		`muster_checks{job="$job",status="failing"}`:               `muster_checks has no status "failing"`,
		`muster_gossip_refused_total{reason=~"key|nam"}`:           `muster_gossip_refused_total has no reason "nam"`,
		`rate(muster_raft_commit_seconds[5m])`:                     "there is no series muster_raft_commit_seconds",
		`muster_checks{status="critical"} / ignoring(a) up{a="b"}`: "",
	} {
		if got := strings.Join(unknownNames(query, knownSeries(t)), "; "); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}
