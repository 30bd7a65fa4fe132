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
	if _, err := f.state.Apply(f.state.Applied()+1, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}); err != nil {
		t.Fatal(err)
	}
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
