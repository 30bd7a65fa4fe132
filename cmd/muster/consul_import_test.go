package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/cmd/internal/migration/consuldata"
	"muster/cmd/internal/migration/consulimport"
	"muster/cmd/muster/console/consoletest"
)

// The snapshot and its secrets come from record.sh beside it.
const (
	consulSnapshot = "../internal/migration/consuldata/testdata/consul.snap"
	consulRoot     = "11111111-0000-4000-8000-000000000001"
	consulApp      = "22222222-0000-4000-8000-000000000002"
)

// importer runs imports into a real agent.
type importer struct {
	*process
	root *client.Client
}

func startImporter(t *testing.T, args ...string) importer {
	m := importer{process: startProcess(t, append([]string{"-dev"}, args...)...)}
	m.root = m.as(consulRoot)
	eventually(t, "the first write", func() (bool, string) {
		written, err := m.root.SetKey(t.Context(), "own", nil, 0, client.Write{})
		if err != nil {
			return false, err.Error()
		}
		return written, "not written"
	})
	return m
}

func (m importer) as(token string) *client.Client {
	c, err := client.New(client.Config{Addr: m.http, Token: token})
	m.must(err)
	m.t.Cleanup(c.Close)
	return c
}

func (m importer) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m importer) run(args ...string) (stdout, stderr string, code int) {
	return consoletest.Run(m.t, program, "", nil, append([]string{"consul", "import", "-http-addr", m.http, "-token", consulRoot}, args...)...)
}

// expect imports the snapshot, and checks the exit code and the outcomes of some rows. Tokens go by their description.
// The row "*" stands for all others that are neither refused nor left out.
func (m importer) expect(flags string, code int, want map[string]consulimport.Outcome) {
	m.t.Helper()
	stdout, stderr, got := m.run(append(strings.Fields(flags), "-format=json", consulSnapshot)...)
	var plan consulimport.Plan
	if err := json.Unmarshal([]byte(stdout), &plan); err != nil || got != code || strings.Contains(stdout, consulApp) {
		m.t.Fatalf("import %s: exit code %d, want %d\n%s%s", flags, got, code, stdout, stderr)
	}
	for _, r := range plan.Rows {
		if r.Kind == "token" {
			_, r.Name, _ = strings.Cut(r.Name, " ")
		}
		name := r.Kind + " " + r.Name
		outcome, named := want[name]
		if delete(want, name); !named && r.Outcome != consulimport.Refused && r.Outcome != consulimport.LeftOut {
			outcome = want["*"]
		}
		if outcome != "" && r.Outcome != outcome {
			m.t.Errorf("import %s: %s is %s (%s), want %s", flags, name, r.Outcome, r.Reason, outcome)
		}
	}
	if delete(want, "*"); len(want) > 0 {
		m.t.Errorf("import %s: no rows for %v", flags, want)
	}
}

func (m importer) holds(key, want string) {
	m.t.Helper()
	got := "nothing"
	if pair, err := m.root.Key(m.t.Context(), key, client.Query{}); !client.IsNotFound(err) {
		m.must(err)
		got = string(pair.Value)
	}
	if got != want {
		m.t.Errorf("%q holds %q, want %q", key, got, want)
	}
}

type outcomes = map[string]consulimport.Outcome

func TestConsulImportWithACLs(t *testing.T) {
	t.Parallel()
	m := startImporter(t, "-hcl", `acl { enabled = true, default_policy = "deny", tokens { initial_management = "`+consulRoot+`" } }`)
	first := func() outcomes {
		return outcomes{
			"*": "added", "token Master Token": "same", "token app": "added", "role staff": "added", "query nearest-db": "added", "node rds": "added", "node old": "left out",
			"policy misspelt": "refused", "token misspelt": "refused", "token legacy": "refused", "key locks/ephemeral": "left out", "query of-session": "left out",
		}
	}
	m.expect("-dry-run", 1, first())
	m.holds("app/color", "nothing")
	m.expect("", 1, first())
	m.expect("", 1, outcomes{"*": "same"})

	m.holds("app/caf\xe9", "\xff\xfe")
	m.holds("locks/ephemeral", "nothing")
	if pair, err := m.as(consulApp).Key(t.Context(), "app/flagged", client.Query{}); err != nil || pair.Flags != 1<<64-1 {
		t.Errorf("a read with the imported token: %+v, %v", pair, err)
	}
	if _, err := m.as(consulApp).Key(t.Context(), "locks/kept", client.Query{}); err == nil {
		t.Error("the imported token reads more than in Consul")
	}
	// This needs the query's ID, the anonymous token's policy, the external nodes, and the failed check of one of them.
	file, err := os.Open(consulSnapshot)
	m.must(err)
	defer file.Close()
	snap, err := consuldata.ReadSnapshot(file)
	m.must(err)
	for _, q := range snap.Queries {
		if q.Name != "healthy-db" {
			continue
		}
		var result api.QueryResult
		if _, body := m.get("/v1/query/" + q.ID + "/execute"); json.Unmarshal([]byte(body), &result) != nil || len(result.Nodes) != 1 || result.Nodes[0].Node.Node != "rds" {
			t.Errorf("the query by its ID: %s", body)
		}
	}
}

// Consul's anonymous token may read some keys, and nothing else.
func TestConsulImportKeepsDNS(t *testing.T) {
	t.Parallel()
	snap := &consuldata.Snapshot{Policies: []acl.Policy{{ID: consulApp, Name: "public", Rules: `key_prefix "public/" { policy = "read" }`}}}
	snap.Tokens = []consuldata.Token{{AccessorID: acl.AnonymousID, Grants: acl.Grants{Policies: []acl.Link{{ID: consulApp}}}}}
	for policy, c := range map[string]struct {
		outcome consulimport.Outcome
		byHand  string // the answer after the operator has set the permissions
	}{
		"deny":  {consulimport.Differs, `REFUSED: the anonymous token lacks node:read on "ext"`},
		"allow": {consulimport.Added, "192.0.2.1"},
	} {
		m := startImporter(t, "-hcl", `acl { enabled = true, default_policy = "`+policy+`", tokens { initial_management = "`+consulRoot+`" } }`)
		resolves := func(want string) {
			t.Helper()
			if got, err := resolveName(t.Context(), m.dns, "ext.node.consul."); got != want || err != nil {
				t.Errorf("%s: the answer is %q, %v; want %q", policy, got, err, want)
			}
		}
		m.external("ext", nil)
		plan := m.apply(snap)
		if got := plan.Rows[1]; got.Outcome != c.outcome {
			t.Errorf("%s: %+v, want %s", policy, got, c.outcome)
		}
		resolves("192.0.2.1")
		_, err := client.Tokens(m.root).Update(t.Context(), acl.AnonymousID, acl.Token{AccessorID: acl.AnonymousID, Grants: snap.Tokens[0].Grants}, client.Query{})
		m.must(err)
		resolves(c.byHand)
		if plan = m.apply(snap); !plan.Complete() || (len(plan.Notes) == 1) != (policy == "deny") {
			t.Errorf("%s: the second import: %+v", policy, plan)
		}
	}
}

// apply imports rows with -overwrite.
func (m importer) apply(snap *consuldata.Snapshot) *consulimport.Plan {
	m.t.Helper()
	plan, err := consulimport.NewPlan(m.t.Context(), m.root, snap, consulimport.Options{Overwrite: true})
	m.must(err)
	m.must(plan.Apply(m.t.Context(), func() {}))
	return plan
}

func TestConsulImportNamesNodesThatItLeavesOut(t *testing.T) {
	t.Parallel()
	node := func(name, check string) *consuldata.Node {
		return &consuldata.Node{Node: name, Address: "192.0.2.1", Services: []consuldata.Service{{ID: "web", Service: "web"}, {ID: "consul"}, {ID: "db"}}, Checks: []consuldata.Check{{CheckID: "serfHealth", Name: check}}}
	}
	m := startImporter(t)
	rows := m.apply(&consuldata.Snapshot{Nodes: []*consuldata.Node{node("agent", "Serf Health Status"), node("by-hand", "up")}}).Rows
	for i, want := range []consulimport.Outcome{consulimport.LeftOut, consulimport.Refused} {
		if len(rows) != 2 || rows[i].Outcome != want || !strings.HasSuffix(rows[i].Reason, "Services not imported: db, web") {
			t.Errorf("%+v: want row %d to be %s, with its services", rows, i, want)
		}
	}
	if _, body := m.get("/v1/health/service/web"); !strings.Contains(body, "wait for an agent") {
		t.Errorf("the instance that waits for its agent: %s", body)
	}
	if got, err := resolveName(t.Context(), m.dns, "web.service.consul."); got != "" || err != nil {
		t.Errorf("DNS answers %q, %v before the agent has started", got, err)
	}
}

func TestConsulImportOverwritesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	m, ctx := startImporter(t), t.Context()
	_, err := m.root.SetKey(ctx, "app/color", []byte("red"), 0, client.Write{})
	m.must(err)
	session, err := m.root.CreateSession(ctx, client.Session{TTL: time.Hour, Node: m.external("holder", nil)})
	m.must(err)
	_, err = m.root.AcquireKey(ctx, "locks/kept", []byte("new leader"), 0, session)
	m.must(err)
	m.external("dead", nil)
	m.external("rds", map[string]string{"muster-copy": "consul"})

	m.expect("-without-acls", 1, outcomes{"*": "added", "key app/color": "differs", "key locks/kept": "differs", "node dead": "differs", "node rds": "added"})
	m.holds("app/color", "red")
	m.expect("-without-acls -overwrite", 1, outcomes{"*": "same", "key app/color": "replaced", "key locks/kept": "differs", "node dead": "replaced"})
	m.holds("app/color", "blue")
	m.holds("locks/kept", "new leader")
	m.must(m.root.DestroySession(ctx, session))
	m.expect("-without-acls -overwrite", 0, outcomes{"*": "same", "key locks/kept": "replaced"})
	m.holds("own", "")
	if _, body := m.get("/v1/catalog/node/rds"); strings.Contains(body, "muster-copy") || !strings.Contains(body, "db-1") {
		t.Errorf("the node that was a copy: %s", body)
	}
}

func (m importer) external(name string, meta map[string]string) string {
	m.must(m.root.Submit(m.t.Context(), "/v1/catalog/register", map[string]any{"Node": name, "Address": "192.0.2.1", "NodeMeta": meta}))
	return name
}

func TestConsulImportChangesNothingOnError(t *testing.T) {
	t.Parallel()
	m := startImporter(t)
	whole, err := os.ReadFile(consulSnapshot)
	m.must(err)
	cut := filepath.Join(t.TempDir(), "cut.snap")
	m.must(os.WriteFile(cut, whole[:len(whole)-4], 0o600))
	consul := consoletest.NewAgent(t, map[string]string{"GET /v1/snapshot": "200 " + string(whole), "GET /v1/health/live": "404 "})
	denying := consoletest.NewAgent(t, map[string]string{"GET /v1/snapshot": "403 Permission denied"})
	for args, want := range map[string]string{
		"-without-acls " + cut:  "cut.snap: the snapshot is damaged",
		consulSnapshot:          "ACLs protect this data in Consul, and are off in muster",
		"":                      "name either a snapshot file or -from",
		"-from " + m.http:       "this is not a snapshot of Consul",
		"-from " + denying.Addr: "put a management token into -consul-token-file",
		"-http-addr " + consul.Addr + " " + consulSnapshot: "is not muster",
	} {
		if _, stderr, code := m.run(consoletest.SplitArgs(args)...); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("import %s: exit code %d, %q, want %q", args, code, stderr, want)
		}
	}
	m.holds("app/color", "nothing")
	if stdout, stderr, code := m.run("-without-acls", "-from", consul.Addr); code != 0 || !strings.Contains(stdout, `key "locks/ephemeral": left out: it ends with its session`) {
		t.Errorf("import -from: exit code %d\n%s%s", code, stdout, stderr)
	}
	m.holds("app/color", "blue")
}

// Another agent of muster plays Consul for the sync. The imports get its rows as data.
func TestConsulImportLeavesRowsToTheirOwners(t *testing.T) {
	t.Parallel()
	other, ctx := startImporter(t, "-node", "other"), t.Context()
	const id = "33333333-0000-4000-8000-000000000003"
	rds := &consuldata.Node{ID: id, Node: "rds", Address: "192.0.2.1"}
	for i := range command.MaxTxnOps + 1 { // more than one transaction holds
		rds.Services = append(rds.Services, consuldata.Service{ID: fmt.Sprint("db", i), Service: "db"})
	}
	for _, service := range []string{"db0", "gone"} {
		other.must(other.root.Submit(ctx, "/v1/catalog/register", map[string]any{"Node": "rds", "Address": "192.0.2.1", "Service": map[string]string{"ID": service, "Service": "db"}}))
	}
	snap := &consuldata.Snapshot{Nodes: []*consuldata.Node{rds}}
	for _, key := range []string{"ours/set", "ours/deleted", "theirs/a", "free"} {
		snap.Keys = append(snap.Keys, api.Pair{Key: key, Value: []byte("old")})
	}
	settings := filepath.Join(t.TempDir(), "sync.hcl")
	other.must(os.WriteFile(settings, nil, 0o600))
	m := startImporter(t, "-config-file", settings)
	reload := func(text string) {
		m.must(os.WriteFile(settings, []byte(text), 0o600))
		_, err := m.root.Reload(ctx)
		m.must(err)
	}
	imports := func(opts consulimport.Options, want string) {
		t.Helper()
		plan, err := consulimport.NewPlan(ctx, m.root, snap, opts)
		got := fmt.Sprint(err)
		if err == nil {
			m.must(plan.Apply(ctx, func() {}))
			got = ""
			for _, r := range plan.Rows {
				got += fmt.Sprintf("%s: %s; ", r.Name, r.Outcome)
			}
		}
		if !strings.HasPrefix(got, want) {
			t.Fatalf("%+v: %s, want %s", opts, got, want)
		}
	}
	removeCopies := func() (stderr string, code int) {
		_, stderr, code = consoletest.Run(t, program, "", nil, "consul", "remove-copies", "-in", "muster", "-http-addr", m.http)
		return stderr, code
	}

	reload(fmt.Sprintf(`consul { address = %q, keys_of_consul = ["theirs/"], keys_of_muster = ["ours/"] }`, other.http))
	for _, key := range []string{"ours/set", "free"} {
		_, err := m.root.SetKey(ctx, key, []byte("new"), 0, client.Write{})
		m.must(err)
	}
	imports(consulimport.Options{Overwrite: true}, "ours/: left out; theirs/: left out; free: replaced; rds: left out; ")
	imports(consulimport.Options{TakeOver: true}, "the sync still runs")
	eventually(t, "the copy", func() (bool, string) {
		_, body := m.get("/v1/catalog/node/rds")
		return strings.Contains(body, "db0") && strings.Contains(body, "gone") && strings.Contains(body, "muster-copy"), body
	})

	reload("{}")
	if stderr, code := removeCopies(); code != 1 || !strings.Contains(stderr, "external node rds: db0, gone") {
		t.Errorf("remove-copies before the import: exit code %d\n%s", code, stderr)
	}
	imports(consulimport.Options{TakeOver: true}, "rds: added; ")
	imports(consulimport.Options{Overwrite: true}, "ours/: left out; theirs/a: added; free: same; rds: left out; ")
	m.holds("ours/set", "new")
	m.holds("ours/deleted", "nothing")
	if _, body := m.get("/v1/catalog/node/rds"); strings.Contains(body, "muster-copy") || strings.Contains(body, "gone") || !strings.Contains(body, id) {
		t.Errorf("the node that was a copy: %.300s", body)
	}
	m.must(m.root.Submit(ctx, "/v1/catalog/deregister", map[string]string{"Node": "rds"}))
	imports(consulimport.Options{TakeOver: true}, "rds: left out; ")
	imports(consulimport.Options{Overwrite: true}, "ours/: left out; theirs/a: same; free: same; rds: left out; ")
}

// Both sides have a policy and a role called ui, and each token keeps its own.
func TestConsulImportKeepsBothRowsOfAName(t *testing.T) {
	t.Parallel()
	m, ctx := startImporter(t, "-hcl", `acl { enabled = true, default_policy = "deny", tokens { initial_management = "`+consulRoot+`" } }`), t.Context()
	_, err := client.Policies(m.root).Create(ctx, acl.Policy{Name: "ui", Rules: `key "muster" { policy = "write" }`}, client.Query{})
	m.must(err)
	_, err = client.Roles(m.root).Create(ctx, acl.Role{Name: "ui", Grants: acl.Grants{Policies: []acl.Link{{Name: "ui"}}}}, client.Query{})
	m.must(err)
	own, err := client.Tokens(m.root).Create(ctx, acl.Token{Roles: []acl.Link{{Name: "ui"}}}, client.Query{})
	m.must(err)
	id := func(n int) string { return fmt.Sprintf("44444444-0000-4000-8000-%012d", n) }
	snap := &consuldata.Snapshot{
		Policies: []acl.Policy{{ID: id(1), Name: "ui", Rules: `key "consul" { policy = "write" }`}, {ID: id(2), Name: "ui-muster"}},
		Roles:    []acl.Role{{ID: id(3), Name: "ui", Grants: acl.Grants{Policies: []acl.Link{{ID: id(1)}}}}},
		Tokens:   []consuldata.Token{{AccessorID: id(4), SecretID: consulApp, Roles: []acl.Link{{ID: id(3)}}}},
	}
	if plan := m.apply(snap); !plan.Complete() || !strings.Contains(plan.Rows[0].Reason, `becomes "ui-muster2"`) {
		t.Errorf("the import: %+v", plan.Rows)
	}
	if plan := m.apply(snap); !plan.Complete() || plan.Writes() > 0 {
		t.Errorf("the second import: %+v", plan.Rows)
	}
	for side, secret := range map[string]string{"muster": own.SecretID, "consul": consulApp} {
		for _, key := range []string{"muster", "consul"} {
			if _, err := m.as(secret).SetKey(ctx, key, nil, 0, client.Write{}); (err == nil) != (key == side) {
				t.Errorf("the token of %s writes the key %s: %v", side, key, err)
			}
		}
	}
}
