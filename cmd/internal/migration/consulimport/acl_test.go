package consulimport

import (
	"encoding/json"
	"net/http"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/internal/migration/consuldata"
)

func TestCopiesAreLeftOut(t *testing.T) {
	const id = "10000000-0000-4000-8000-000000000001"
	answers := map[string]any{
		"/v1/agent/self":   struct{}{},
		"/v1/acl/policies": []acl.Policy{{ID: id, Name: "p", Copied: true}},
		"/v1/acl/roles":    []acl.Role{{ID: id, Name: "r", Copied: true}},
		"/v1/acl/tokens":   []acl.Token{{AccessorID: id, SecretID: acl.Hidden, Copied: true}, {AccessorID: acl.AnonymousID, Copied: true}},
	}
	muster, err := client.New(client.Config{Via: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := json.NewEncoder(w).Encode(answers[r.URL.Path]); err != nil {
			t.Error(err)
		}
	})})
	if err != nil {
		t.Fatal(err)
	}
	defer muster.Close()
	grants := acl.Grants{Policies: []acl.Link{{ID: id}}}
	p := Plan{muster: muster, opts: Options{Overwrite: true}}
	err = p.planACLs(t.Context(), &consuldata.Snapshot{
		Policies: []acl.Policy{{ID: id, Name: "p", Rules: `operator = "write"`}},
		Roles:    []acl.Role{{ID: id, Name: "r", Grants: grants}},
		Tokens:   []consuldata.Token{{AccessorID: id, SecretID: "20000000-0000-4000-8000-000000000001"}, {AccessorID: acl.AnonymousID, Grants: grants}},
	})
	if err != nil || len(p.Rows) != 4 || p.Writes() != 0 {
		t.Fatalf("%+v, %v", p.Rows, err)
	}
	for _, row := range p.Rows {
		if row.Outcome != LeftOut {
			t.Errorf("%+v", row)
		}
	}
}
