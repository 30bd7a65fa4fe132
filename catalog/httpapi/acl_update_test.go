package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/client"
)

// addAtOnce lets several clients each add a word to the description of one object. All of them read it before any writes.
func addAtOnce[T any](t *testing.T, rows client.ACLRows[T], id string, description func(*T) *string) {
	const clients = 8

	var haveRead, done sync.WaitGroup
	haveRead.Add(clients)
	for n := range clients {
		awaitOthers := sync.OnceFunc(func() {
			haveRead.Done()
			haveRead.Wait()
		})

		done.Go(func() {
			defer awaitOthers()
			_, err := rows.Change(t.Context(), id, client.Query{}, func(row *T) error {
				awaitOthers()
				*description(row) += fmt.Sprint(" word", n)
				return nil
			})
			if err != nil {
				t.Errorf("client %d: %v", n, err)
			}
		})
	}
	done.Wait()

	row, err := rows.Read(t.Context(), id, client.Query{})
	if got := *description(&row); err != nil || strings.Count(got, "word") != clients {
		t.Errorf("the description of the %T is %q (%v), want a word of each of the %d clients", row, got, err, clients)
	}
}

func TestConcurrentUpdatesLoseNoChange(t *testing.T) {
	a := newACLFixture(t).populate()
	var policy acl.Policy
	var role acl.Role
	a.manage("PUT", "/v1/acl/policy", `{"Name": "shared"}`, &policy)
	a.manage("PUT", "/v1/acl/role", `{"Name": "shared", "Policies": [{"Name": "shared"}]}`, &role)

	agent, err := client.New(client.Config{Addr: a.host, Token: a.tokens["manager"].SecretID})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()

	addAtOnce(t, client.Policies(agent), policy.ID, func(p *acl.Policy) *string { return &p.Description })
	addAtOnce(t, client.Roles(agent), role.ID, func(r *acl.Role) *string { return &r.Description })
	addAtOnce(t, client.Tokens(agent), a.tokens["reader"].AccessorID, func(t *acl.Token) *string { return &t.Description })
}

func TestAnOutdatedUpdateOfALoginObjectIsRefused(t *testing.T) {
	withLogins(t, func(t *testing.T, f loginFixture) {
		var rules []acl.BindingRule
		f.manage("GET", "/v1/acl/binding-rules", "", &rules)

		for _, path := range []string{"/v1/acl/auth-method/jobs", "/v1/acl/binding-rule/" + rules[0].ID} {
			var object map[string]any
			f.manage("GET", path, "", &object)
			object["Description"] = "changed"
			changed, err := json.Marshal(object)
			if err != nil {
				t.Fatal(err)
			}

			for _, want := range []int{200, 412} {
				r := f.as("manager", "PUT", fmt.Sprint(path, "?if-index=", object["ModifyIndex"]), string(changed))
				if r.status != want {
					t.Errorf("%s: got %d %s, want %d", path, r.status, r.body, want)
				}
			}
		}
	})
}
