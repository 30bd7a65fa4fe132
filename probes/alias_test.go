package probes

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

// testCatalog is a catalog that tests write to directly.
type testCatalog struct {
	*state.State
	index      uint64
	leaderLost atomic.Pointer[time.Time]
}

func (w *testCatalog) age() time.Duration {
	if since := w.leaderLost.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

func (w *testCatalog) apply(t *testing.T, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		w.index++
		if _, err := w.Apply(w.index, c); err != nil {
			t.Fatalf("apply: %v", err)
		}
	}
}

// newTestCatalog creates node n1 with instance web, both with passing checks, and an empty node n2.
func newTestCatalog(t *testing.T) *testCatalog {
	w := &testCatalog{State: state.New()}
	w.apply(t,
		&command.Register{
			Node:     catalog.Node{Name: "n1", Address: "10.0.0.1"},
			Instance: &catalog.Instance{ID: "web", Name: "web"},
			Checks: []*catalog.Check{
				{ID: "disk", Name: "Disk", Status: catalog.Passing},
				{ID: "http", Name: "HTTP", Status: catalog.Passing, ServiceID: "web", Output: "200"},
				{ID: "port", Name: "Port", Status: catalog.Passing, ServiceID: "web"},
			},
		},
		&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}})
	return w
}

func status(node, check string, s catalog.Status) command.Command {
	return &command.SetStatus{Node: node, CheckID: check, Status: s, Output: "says so"}
}

func add(service string, c catalog.Check) command.Command {
	c.ServiceID = service
	return &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{&c}}
}

func TestAliasTargetResult(t *testing.T) {
	type cmds = []command.Command
	for _, c := range []struct {
		name          string
		first         cmds
		node, service string
		status        catalog.Status
		want          string // part of the output
	}{
		{"all well", nil, "n1", "web", catalog.Passing, "all 3 checks"},
		{"of the node: its own checks only", cmds{status("n1", "http", catalog.Critical)}, "n1", "", catalog.Passing, "all 1 checks"},
		{"no checks at all", nil, "n2", "", catalog.Passing, "no checks"},
		{"warning", cmds{status("n1", "port", catalog.Warning)}, "n1", "web", catalog.Warning, `check "Port" of the target is warning: says so`},
		{"the worst counts", cmds{status("n1", "http", catalog.Warning), status("n1", "port", catalog.Critical)}, "n1", "web", catalog.Critical, `"Port"`},
		{"the node of an instance counts", cmds{status("n1", "disk", catalog.Critical)}, "n1", "web", catalog.Critical, `"Disk"`},
		{"node names have no case", nil, "N1", "web", catalog.Passing, "all 3"},
		{"maintenance", cmds{add("web", catalog.Check{ID: catalog.ServiceMaintenancePrefix + "web", Name: "Maintenance", Status: catalog.Critical})}, "n1", "web", catalog.Critical, "Maintenance"},
		{"a hold", cmds{add("web", catalog.Check{ID: catalog.HoldCheckID("web"), Status: catalog.Critical})}, "n1", "web", catalog.Passing, "all 3"},
		{"no such node", nil, "n9", "web", catalog.Critical, `no node "n9"`},
		{"no such service", nil, "n1", "api", catalog.Critical, `no service with id "api"`},
		{"it does not see itself", cmds{add("web", catalog.Check{ID: "me", Status: catalog.Critical, Type: "alias"})}, "n1", "web", catalog.Passing, "all 3"},
		{"nor other aliases of the node", cmds{add("", catalog.Check{ID: "you", Status: catalog.Critical, Type: "alias"})}, "n1", "web", catalog.Passing, "all 3"},
		{"but aliases of the instance", cmds{add("web", catalog.Check{ID: "you", Name: "You", Status: catalog.Critical, Type: "alias"})}, "n1", "web", catalog.Critical, `"You"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newTestCatalog(t)
			w.apply(t, c.first...)
			def := catalog.CheckDefinition{ID: "me", AliasNode: c.node, AliasService: c.service}
			res := aliasTargetResult(w.Snapshot(), c.node, "n1", &def)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
}

func TestAliasReactsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, w := &recorder{}, newTestCatalog(t)
		r := newRunner(t, o, w.State, nil)
		r.Reconcile([]catalog.CheckDefinition{{ID: "a", AliasService: "web"}}, nil)
		began := time.Now()
		for _, step := range []struct {
			do   command.Command
			want string
		}{
			{status("n2", "none", catalog.Passing), "passing"}, // the command fails; only the initial status is reported
			{status("n1", "http", catalog.Critical), "critical"},
			{add("web", catalog.Check{ID: "port", Name: "Port", Status: catalog.Critical}), ""}, // no change for the alias
			{status("n1", "http", catalog.Passing), "critical"},                                 // now because of the other check
			{status("n1", "port", catalog.Warning), "warning"},
			{status("n1", "port", catalog.Passing), "passing"},
			{&command.Deregister{Node: "n1", ServiceID: "web"}, "critical"},
			{&command.Deregister{Node: "n1"}, "critical"},
			{&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web", Name: "web"}}, "passing"},
		} {
			w.index++
			w.Apply(w.index, step.do)
			synctest.Wait()
			if got := o.statuses(); got != step.want {
				t.Errorf("after %+v: reported %q, want %q", step.do, got, step.want)
			}
		}
		if d := time.Since(began); d != 0 {
			t.Errorf("it took %v", d)
		}
		r.Close()
	})
}

func TestAliasRepeatsReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, w := &recorder{err: errors.New("not now")}, newTestCatalog(t)
		r := newRunner(t, o, w.State, nil)
		defs := []catalog.CheckDefinition{{ID: "a", AliasService: "web"}}
		r.Reconcile(defs, nil)
		advance(aliasRetry / 2)
		o.setErr(nil)
		advance(5 * aliasRetry)
		if got := o.statuses(); got != "passing passing" {
			t.Errorf("reported %q, want the refused report and one more", got)
		}
		for _, c := range []struct {
			held catalog.Status
			want string
		}{{catalog.Passing, ""}, {catalog.Critical, "passing"}} {
			r.Reconcile(defs, map[string]catalog.Status{"a": c.held})
			synctest.Wait()
			if got := o.statuses(); got != c.want {
				t.Errorf("with the caller at %s: reported %q, want %q", c.held, got, c.want)
			}
		}
		r.Close()
	})
}

// TestAliasWaitsForTheCatalog starts with an outdated copy of the catalog.
func TestAliasWaitsForTheCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, o, current := newTestCatalog(t), &recorder{}, make(chan struct{})
		w.apply(t, status("n1", "http", catalog.Critical))
		r := newRunner(t, o, w.State, func(c *Config) { c.Current = current })
		r.Reconcile([]catalog.CheckDefinition{{ID: "alias", AliasService: "web"}}, map[string]catalog.Status{"alias": catalog.Passing})
		advance(time.Minute)
		if got := o.statuses(); got != "" {
			t.Errorf("the alias used an outdated catalog: %s", got)
		}
		w.apply(t, status("n1", "http", catalog.Passing))
		close(current)
		advance(time.Second)
		if got := o.statuses(); got != "passing" {
			t.Errorf("by the current one: %s", got)
		}
	})
}

// An alias is unconfirmed while all failures of its target are. A confirmation alone reaches it too.
func TestAliasFollowsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, o := newTestCatalog(t), &recorder{}
		w.apply(t, &command.SetLevel{Level: catalog.Level})
		newRunner(t, o, w.State, nil).Reconcile([]catalog.CheckDefinition{{ID: "alias", AliasService: "web"}}, nil)
		for i, step := range []struct {
			check    string
			is, want catalog.Condition
		}{{"http", health.Unconfirmed, health.Unconfirmed}, {"http", "", ""}, {"http", health.Unconfirmed, health.Unconfirmed}, {"port", "", ""}} {
			w.apply(t, &command.SetStatus{Node: "n1", CheckID: step.check, Status: catalog.Critical, Condition: step.is})
			synctest.Wait()
			if got := o.take(); len(got) == 0 || got[len(got)-1].status != catalog.Critical || got[len(got)-1].condition != step.want {
				t.Errorf("step %d: reported %+v, want the condition %q", i, got, step.want)
			}
		}
	})
}
