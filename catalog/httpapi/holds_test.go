package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestHolds(t *testing.T) {
	f := newFixture(t, nil)
	for node, zone := range map[string]string{"n1": "a", "n2": "b"} {
		f.put("/v1/catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.1","Locality":{"Region":"eu","Zone":%q},"Service":{"Service":"web"}}`, node, zone))
	}
	if r := f.do("PUT", "/v1/holds", `{"Selection":{"Zone":"a"}}`); r.status == 200 || !strings.Contains(r.body, "holds need a newer version of muster on every server") {
		t.Errorf("below level 5: %d %s", r.status, r.body)
	}
	f.reachLevel()
	const preview = `{"ID":"zone=a","Services":[{"Service":"web","Nodes":["n1"],"Selected":1,"Healthy":1,"Left":1}]}`
	for _, step := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"PUT /v1/holds", `{"Selection":{"Zone":"a"},"DryRun":true}`, 200, preview},
		{"GET /v1/holds", "", 200, "[]"},
		{"PUT /v1/holds", `{"Selection":{"Zone":"a"},"Reason":"disks"}`, 200, preview},
		{"GET /v1/holds", "", 200, `[{"ID":"zone=a","Selection":{"Zone":"a"},"Reason":"disks",`},
		{"GET /v1/holds?service=WEB", "", 200, `[{"ID":"zone=a"`},
		{"GET /v1/holds?service=db", "", 200, "[]"},
		{"GET /v1/holds?node=n1", "", 200, `[{"ID":"zone=a"`},
		{"GET /v1/holds?node=n2", "", 200, "[]"},
		{"GET /v1/holds?node=n1&service=web", "", 400, "cannot be combined"},
		{"PUT /v1/holds", `{"Selection":{"Service":"db"},"Force":true}`, 200, `"ID":"service=db"`},
		{"GET /v1/holds?service=db", "", 200, `[{"ID":"service=db"`},
		{"PUT /v1/holds/lift", `{"Service":"db"}`, 200, "true"},
		{"GET /v1/health/service/web?passing", "", 200, `[{"Node":{"ID":"","Node":"n2"`},
		{"GET /v1/health/state/critical", "", 200, `"CheckID":"_service_maintenance:_hold:web","Name":"Maintenance Hold","Status":"critical","Notes":"disks (hold on zone=a)"`},
		{"PUT /v1/catalog/deregister", `{"Node":"n1","CheckID":"_service_maintenance:_hold:web"}`, 409, "reserved for holds"},
		{"PUT /v1/holds", `{"Selection":{"Node":"n2"}}`, 409, "would leave 1 of the services without a healthy instance"},
		{"PUT /v1/holds", `{"Selection":{"Node":"n2"},"Force":true,"Expires":"1h"}`, 200, `"Until":"20`},
		{"GET /v1/health/service/web?passing", "", 200, "[]"},
		{"PUT /v1/holds/lift", `{"Zone":"a"}`, 200, "true"},
		{"PUT /v1/holds/lift", `{"Zone":"a"}`, 200, "false"},
		{"GET /v1/health/service/web?passing", "", 200, `[{"Node":{"ID":"","Node":"n1"`},
	} {
		method, path, _ := strings.Cut(step.request, " ")
		if r := f.do(method, path, step.body); r.status != step.status || !strings.Contains(r.body, step.want) {
			t.Errorf("%s %s: %d %s, want %d %s", step.request, step.body, r.status, r.body, step.status, step.want)
		}
	}
}

func TestHealthShowsAHoldAsMaintenanceOnce(t *testing.T) {
	f := newFixture(t, nil)
	f.reachLevel()
	f.put("/v1/catalog/register", `{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web"}}`)
	const id = `"CheckID":"_service_maintenance:web"`
	for _, step := range []struct {
		path, body    string
		shown, stored int
	}{
		{"/v1/holds", `{"Selection":{"Node":"n1"},"Force":true}`, 1, 0},
		{"/v1/catalog/register", `{"Node":"n1","SkipNodeUpdate":true,"Check":{` + id + `,"Name":"own","ServiceID":"web","Status":"critical"}}`, 1, 1},
		{"/v1/catalog/deregister", `{"Node":"n1",` + id + `}`, 1, 0},
		{"/v1/holds/lift", `{"Node":"n1"}`, 0, 0},
	} {
		if r := f.do("PUT", step.path, step.body); r.status != 200 {
			t.Fatalf("%s: %+v", step.path, r)
		}
		for path, want := range map[string]int{
			"/v1/health/node/n1":        step.shown,
			"/v1/health/checks/web":     step.shown,
			"/v1/health/service/web":    step.shown,
			"/v1/health/state/critical": step.shown,
			"/v1/health/state/any?filter=CheckID==%22_service_maintenance:web%22": step.shown,
			"/v1/health/state/passing": 0,
			"/v1/internal/ui/nodes":    step.stored,
		} {
			if got := f.get(path); strings.Count(got, id) != want {
				t.Errorf("after %s, %s has not %d such checks: %s", step.path, path, want, got)
			}
		}
	}
}

func TestRestoreNamesTheHoldsThatItChanges(t *testing.T) {
	f, _ := newSnapshotFixture(t)
	f.reachLevel()
	f.do("PUT", "/v1/holds", `{"Selection":{"Zone":"stays"}}`)
	f.do("PUT", "/v1/holds", `{"Selection":{"Zone":"lifted"}}`)
	saved := f.get("/v1/snapshot")
	f.do("PUT", "/v1/holds/lift", `{"Zone":"lifted"}`)
	f.do("PUT", "/v1/holds", `{"Selection":{"Zone":"later"},"Reason":"disks"}`)
	const want = "the restore has dropped the hold on zone=later: disks\nthe restore has brought back the hold on zone=lifted"
	if r := f.do("PUT", "/v1/snapshot", saved); r.status != 200 || r.body != want {
		t.Errorf("got %d %q, want %q", r.status, r.body, want)
	}
}

func TestRestoreNamesTheRolesThatItMoves(t *testing.T) {
	f, _ := newSnapshotFixture(t)
	f.reachLevel()
	report := func(node, service string) {
		rules := []catalog.TagRule{{Tag: "primary", Exclusive: true}}
		if _, err := f.state.Apply(f.state.Applied()+1, &command.Register{
			Node:     catalog.Node{Name: node, Address: "10.0.0.1"},
			Instance: &catalog.Instance{ID: service, Name: service, TagRules: rules},
		}); err != nil {
			t.Fatal(err)
		}
	}
	report("a", "db")
	report("a", "stays")
	saved := f.get("/v1/snapshot")

	f.do("PUT", "/v1/catalog/deregister", `{"Node": "a", "ServiceID": "db"}`) // a holder that only fails keeps its place
	report("b", "db")

	const want = "the restore has moved the role primary.db from db on b to db on a"
	if r := f.do("PUT", "/v1/snapshot", saved); r.status != 200 || r.body != want {
		t.Errorf("got %d %q, want %q", r.status, r.body, want)
	}
}

func (f *fixture) reachLevel() {
	if _, err := f.state.Apply(f.state.Applied()+1, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}); err != nil {
		f.t.Fatal(err)
	}
}
