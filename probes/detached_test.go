package probes

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/restartstate"
	"muster/probes/database"
)

// replicaHost is the node n1, whose instance has a rule for the primary and one for readers. The primary is on n2.
type replicaHost struct {
	t       *testing.T
	catalog *testCatalog
	dir     string
	def     catalog.CheckDefinition
	role    atomic.Pointer[string] // of the database

	reports *recorder
	status  catalog.Status // of the last report
	runner  *Runner
	journal *restartstate.Journal
}

func newReplicaHost(t *testing.T) *replicaHost {
	h := &replicaHost{
		t: t, catalog: newTestCatalog(t), dir: t.TempDir(), reports: &recorder{}, status: catalog.Critical,
		def: redisCheck(catalog.TagCheckID("db", "replica"), catalog.RoleReplicating, time.Second),
	}
	h.catalog.apply(t, &command.SetLevel{Level: catalog.Level})
	h.registerPrimary(catalog.Passing)
	h.register("n1", catalog.Passing, catalog.TagRule{Tag: "primary", Exclusive: true, SinglePrimary: true, Failing: true},
		catalog.TagRule{Tag: "backup", Exclusive: true, Failing: true}, // nobody has it, which must not matter
		catalog.TagRule{Tag: "replica"})
	return h
}

func (h *replicaHost) register(node string, status catalog.Status, rules ...catalog.TagRule) {
	h.catalog.apply(h.t, &command.Register{
		Node: catalog.Node{Name: node}, SkipNodeUpdate: true,
		Instance: &catalog.Instance{ID: "db", Name: "db", TagRules: rules},
		Checks:   []*catalog.Check{{ID: "db", Name: "db", ServiceID: "db", Status: status}},
	})
}

func (h *replicaHost) registerPrimary(status catalog.Status) {
	h.register("n2", status, catalog.TagRule{Tag: "primary", Exclusive: true, SinglePrimary: true})
}

func (h *replicaHost) startAgent() {
	journal, err := restartstate.Open(h.dir, "boot1", slog.New(slog.DiscardHandler))
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { journal.Close() })
	h.journal = journal

	h.runner = newRunner(h.t, h.reports, h.catalog.State, func(cfg *Config) {
		cfg.StateAge = h.catalog.age
		cfg.Journal = journal
	})
	trip := func(context.Context, *catalog.CheckDefinition, database.Login) (string, error) {
		return *h.role.Load(), nil
	}
	h.runner.kinds[catalog.KindRedis] = periodic(databaseTimeout, stateless(databaseProbe("Redis", trip)))
	h.loadCheck()
}

func (h *replicaHost) loadCheck() {
	h.runner.Reconcile([]catalog.CheckDefinition{h.def}, map[string]catalog.Status{h.def.ID: h.status})
}

// expect lets time pass. Every report in that time must have the wanted status.
func (h *replicaHost) expect(step string, want catalog.Status, duration time.Duration) {
	advance(duration)
	reports := h.reports.take()
	if len(reports) == 0 {
		h.t.Fatalf("%s: the check has reported nothing", step)
	}

	for _, report := range reports {
		if report.status != want {
			h.t.Fatalf("%s: the check is %s", step, report.status)
		}
	}
	h.status = want
}

func (h *replicaHost) play(step string) {
	switch step {
	case "replicates":
		h.role.Store(new(catalog.RoleReplicating))
	case "does not replicate":
		h.role.Store(new(catalog.RoleReplica))
	case "is promoted":
		h.role.Store(new(catalog.RolePrimary))
	case "the primary dies":
		h.registerPrimary(catalog.Critical)
	case "the primary returns":
		h.registerPrimary(catalog.Passing)
	case "the catalog is old":
		h.catalog.leaderLost.Store(new(time.Now().Add(-time.Hour)))
	case "the catalog is current":
		h.catalog.leaderLost.Store(nil)
	case "the agent starts":
		h.startAgent()
	case "the agent restarts":
		h.runner.Close()
		h.journal.Close()
		h.startAgent()
	case "the check is edited":
		h.def.Timeout = 5 * time.Second
		h.loadCheck()
	case "leaves":
		advance(maxDetachedTime + 2*time.Second)
		h.reports.take()
		h.expect(step, catalog.Critical, 2*time.Second)
	case "is in":
		h.expect(step, catalog.Passing, time.Minute)
	case "is in for 9 s":
		h.expect(step, catalog.Passing, 9*time.Second)
	case "is out":
		h.expect(step, catalog.Critical, time.Minute)
	case "is out for 3 s":
		h.expect(step, catalog.Critical, 3*time.Second)
	default:
		h.t.Fatalf("unknown step %q", step)
	}
}

func TestWhenAReplicaLeavesTheReadersName(t *testing.T) {
	const (
		isIn    = "replicates; the agent starts; is in; "
		hasLeft = isIn + "does not replicate; leaves; "
	)

	for name, story := range map[string]string{
		"replication stops":             isIn + "does not replicate; is in for 9 s; leaves",
		"it reconnects in time":         isIn + "does not replicate; is in for 9 s; replicates; is in for 9 s; does not replicate; is in for 9 s",
		"it is promoted":                isIn + "is promoted; is out",
		"the primary dies":              isIn + "does not replicate; is in for 9 s; the primary dies; is in",
		"the primary returns":           isIn + "does not replicate; the primary dies; is in; the primary returns; is in for 9 s; leaves",
		"its agent is cut off":          isIn + "does not replicate; the catalog is old; is in; the catalog is current; is in for 9 s; leaves",
		"a restart without a primary":   isIn + "does not replicate; the primary dies; the agent restarts; is in",
		"a restart without the servers": isIn + "does not replicate; the catalog is old; the agent restarts; is in",
		"a boot without a primary":      "does not replicate; the primary dies; the agent starts; is in",

		"it replicates again":           hasLeft + "replicates; is in; does not replicate; is in for 9 s",
		"a dead primary lets it not in": hasLeft + "the primary dies; is out",
		"nor does a restart":            hasLeft + "the primary dies; the agent restarts; is out",
		"nor does an edit":              hasLeft + "the primary dies; the check is edited; is out",

		"a former primary boots read-only": "does not replicate; the agent starts; is out; the primary dies; is out",
		"it boots with an old catalog":     "does not replicate; the catalog is old; the agent starts; is out for 3 s; the catalog is current; is out",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newReplicaHost(t)
				for step := range strings.SplitSeq(story, "; ") {
					h.play(step)
				}
			})
		})
	}
}

func TestWhichTagsNameThePrimary(t *testing.T) {
	own := catalog.TagRule{Tag: "reader", Exclusive: true}
	exclusive := catalog.TagRule{Tag: "leader", Exclusive: true}
	single := catalog.TagRule{Tag: "primary", Exclusive: true, SinglePrimary: true}

	for want, rules := range map[string][]catalog.TagRule{
		"primary": {own, exclusive, single},
		"leader":  {own, exclusive, {Tag: "shared"}},
		"":        {own},
	} {
		if got := strings.Join(primaryTags(&catalog.Instance{TagRules: rules}, own.Tag), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
