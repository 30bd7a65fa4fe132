package simulation

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"muster/catalog/command"
	"muster/cmd/internal/simulation/reach"
)

// The groups of the report, besides those of actions.
const (
	commandGroup = "raft command"
	routeGroup   = "route"     // counts replies with the status 200
	nameGroup    = "name kind" // counts answers of which the model demands something
	pathGroup    = "path"      // becomes routeGroup in the report
	checkGroup   = "check"
	skippedGroup = "step that did not fit"
)

// Some of the checks that are counted.
const (
	exactAnswers  = "answers with one right value"
	exactReads    = "tables with one right value"
	keyOperations = "operations on keys"
	equalZones    = "zones equal to another copy"
	wokenQueries  = "blocking queries that a change ended"
	locksHeld     = "locks held"
)

// excused lists the commands, routes and name kinds that the seeds of CI need not reach, by the reason.
var excused = map[string][]string{
	"needs agents that probe other nodes; the tests of cmd/internal/agent run them": {"Observe"},
	"removes a datacenter, or a server that gossip has forgotten; the model has neither": {
		"/v1/operator/datacenter", "/v1/operator/enrolment/datacenter/{name}", "/v1/operator/raft/peer",
	},
	"the test's management token comes from a file or from init": {"/v1/acl/bootstrap"},
	"never answers with 200":                                 {"/", "/v1/acl/{path}"},
	"needs a secondary that is ahead, which few seeds have":  {"RaiseSerial"},
	"shows the real machine or process, not a simulated one": {"/v1/agent/host", "/debug/pprof/{profile}"},
}

// TestReach reports what the searches with the same -reach have reached together. Each command, route and name kind must be
// among that, so that a new feature cannot stay outside.
func TestReach(t *testing.T) {
	if *reachDir == "" {
		t.Skip("needs -reach")
	}
	files, err := filepath.Glob(filepath.Join(*reachDir, "*.json"))
	if err != nil {
		t.Fatal(err)
	}
	total, err := reach.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("reached:\n%v", total)
	for _, gap := range total.Gaps(slices.Concat(slices.Collect(maps.Values(excused))...), commandGroup, routeGroup, nameGroup) {
		t.Errorf("%s. DESIGN.md says how to add a step", gap)
	}
}

// These patterns find what exists in the product's sources and in its manual.
var (
	newRoute    = regexp.MustCompile(`NewRoute\((prefix ?\+ ?)?"([^"]+)"`)
	routePrefix = regexp.MustCompile(`const prefix = "(.*)"`)
	namesTable  = regexp.MustCompile(`(?s)\n## Names\n.*?\n\|.*?\n\n`)
	firstName   = regexp.MustCompile("(?m)^\\| `([^`]+)`")
)

// reportReach adds what exists to what a search has reached, and saves or prints that.
func reportReach(t *testing.T, total reach.Counts, name string) {
	for group, named := range actions {
		for name := range named {
			total.Add(group, name, 0)
		}
	}
	for _, c := range command.All() {
		total.Add(commandGroup, reflect.TypeOf(c).Elem().Name(), 0)
	}
	kinds := firstName.FindAllStringSubmatch(namesTable.FindString(filesOf(t, "contrib/docs/reference/dns.md")[0]), -1)
	if kinds == nil {
		t.Error("dns.md has no table of names")
	}
	for _, match := range kinds {
		total.Add(nameGroup, match[1], 0)
	}
	var templates []string
	for _, source := range append(filesOf(t, "catalog/httpapi/*.go"), filesOf(t, "catalog/httpapi/internal/*/*.go")...) {
		for _, match := range newRoute.FindAllStringSubmatch(source, -1) {
			if match[1] != "" {
				match[2] = routePrefix.FindStringSubmatch(source)[1] + match[2]
			}
			templates = append(templates, match[2])
			total.Add(routeGroup, match[2], 0)
		}
	}
	router := reach.NewRouter(templates)
	for path, n := range total[pathGroup] {
		template := router.Template(path)
		if template == "" {
			t.Errorf("%s was served, but the sources show no such route", path)
		}
		total.Add(routeGroup, template, n)
	}
	delete(total, pathGroup)
	if *reachDir == "" {
		t.Logf("reached:\n%v", total)
	} else if err := total.Save(filepath.Join(*reachDir, name+".json")); err != nil {
		t.Error(err)
	}
}

// filesOf returns the contents of the repository's files that match a pattern, without tests.
func filesOf(t *testing.T, pattern string) (texts []string) {
	paths, _ := filepath.Glob(filepath.Join("../../..", pattern)) // the patterns are valid
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(path, "_test.go") {
			texts = append(texts, string(text))
		}
	}
	if texts == nil {
		t.Fatalf("no file matches %s. Run the test in its own directory", pattern)
	}
	return texts
}

// tally counts what one run reaches. All goroutines use it.
type tally struct {
	mu     sync.Mutex
	counts reach.Counts
	newest map[string][2]uint64 // term and index of the last counted log entry, by datacenter
}

func newTally() *tally {
	return &tally{counts: reach.Counts{}, newest: map[string][2]uint64{}}
}

func (t *tally) count(group, name string) { t.add(group, name, 1) }

func (t *tally) add(group, name string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.Add(group, name, n)
}

// logged counts the commands of the entries that no other server has stored yet.
func (t *tally) logged(dc string, entries []*raft.Log) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range entries {
		if last := t.newest[dc]; e.Type != raft.LogCommand || e.Term <= last[0] && e.Index <= last[1] {
			continue
		}
		t.newest[dc] = [2]uint64{e.Term, e.Index}
		c, err := command.Decode(e.Data)
		if err != nil {
			panic(err) // the server stops for it too
		}
		t.countCommand(c)
	}
}

func (t *tally) countCommand(c command.Command) {
	t.counts.Add(commandGroup, reflect.TypeOf(c).Elem().Name(), 1)
	switch c := c.(type) {
	case *command.Once:
		t.countCommand(c.Command)
	case *command.Batch:
		for _, part := range c.Commands {
			t.countCommand(part)
		}
	}
}
