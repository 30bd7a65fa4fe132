package httpapi

import (
	"context"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// hangingFollower is a server whose disk hangs at a write, if hangs is set. The leader commits that write, but this
// server does not apply it, and is behind from then on.
type hangingFollower struct {
	Consensus
	hangs, behind atomic.Bool
}

func (f *hangingFollower) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	if !f.hangs.Load() {
		return f.Consensus.Apply(ctx, c)
	}
	f.behind.Store(true)
	return command.Result{OK: true}, nil
}

func (f *hangingFollower) Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	if f.behind.Load() && mode != catalog.Stale {
		return catalog.Freshness{}, errBehind
	}
	return f.Consensus.Read(ctx, mode)
}

func (f *hangingFollower) catchUp() {
	f.hangs.Store(false)
	f.behind.Store(false)
}

// newHangingFollower returns a server with ACLs but no tokens, whose neighbour echoes what it is sent.
func newHangingFollower(t *testing.T) (*aclFixture, *hangingFollower) {
	issuer, follower := new(fakeIssuer), new(hangingFollower)
	issuer.key.Store(new(firstKey))

	a := &aclFixture{config: acl.DefaultConfig(), tokens: map[string]acl.Token{}, resetFile: t.TempDir() + "/reset"}
	a.config.DefaultPolicy = "deny"
	a.fixture = newFixture(t, func(c *Config, d *Deps) {
		c.Addresses, c.Network = nil, issuer
		follower.Consensus = d.Consensus
		d.Consensus, d.ACL, d.ToCurrentServer = follower, a.aclDeps(), http.HandlerFunc(echoRequest)
	})
	a.reachLevel()
	return a, follower
}

const (
	oldRowID     = "0d000000-0000-4000-8000-000000000001"
	newRowID     = "0d000000-0000-4000-8000-000000000002"
	newRowSecret = "0d000000-0000-4000-8000-000000000003"
	asBootstrap  = "X-Consul-Token: 0d000000-0000-4000-8000-000000000004"
)

// bootstrapWithRows creates the token of asBootstrap, the auth method "jobs", and a row with oldRowID in each other table.
func bootstrapWithRows(a *aclFixture) {
	for _, w := range []struct{ path, body string }{
		{"bootstrap", `{"BootstrapSecret": "` + strings.TrimPrefix(asBootstrap, "X-Consul-Token: ") + `"}`},
		{"policy", `{"ID": "` + oldRowID + `", "Name": "old"}`},
		{"role", `{"ID": "` + oldRowID + `", "Name": "old"}`},
		{"token", `{"AccessorID": "` + oldRowID + `"}`},
		{"auth-method", `{"Name": "jobs", "Type": "jwt", ` + jobsConfig + `}`},
		{"binding-rule", `{"ID": "` + oldRowID + `", "AuthMethod": "jobs", "BindType": "service", "BindName": "web"}`},
	} {
		if r := a.do("PUT", "/v1/acl/"+w.path, w.body, asBootstrap); r.status != http.StatusOK {
			a.t.Fatalf("PUT %s: %d %s", w.path, r.status, r.body)
		}
	}
}

// A server that sent such a request on after its commit would have it applied twice.
func TestACLWriteIsShownBeforeAFollowerHasIt(t *testing.T) {
	const newToken = `"AccessorID": "` + newRowID + `", "SecretID": "` + newRowSecret + `"`
	for _, w := range []writeRequest{
		{"create a token", "PUT", "token", `{` + newToken + `, "Policies": [{"ID": "` + oldRowID + `"}]}`},
		{"update a token", "PUT", "token/" + oldRowID, `{"Roles": [{"Name": "old"}]}`},
		{"delete a token", "DELETE", "token/" + oldRowID, ""},
		{"create a policy", "PUT", "policy", `{"ID": "` + newRowID + `", "Name": "new", "Rules": "operator = \"read\""}`},
		{"update a policy", "PUT", "policy/" + oldRowID, `{"Name": "renamed"}`},
		{"delete a policy", "DELETE", "policy/" + oldRowID, ""},
		{"create a role", "PUT", "role", `{"ID": "` + newRowID + `", "Name": "new", "Policies": [{"Name": "old"}]}`},
		{"delete a role", "DELETE", "role/" + oldRowID, ""},
		{"create a method", "PUT", "auth-method", `{"Name": "new", "Type": "jwt", ` + jobsConfig + `}`},
		{"update a method", "PUT", "auth-method/JOBS", `{"Type": "jwt", "Description": "changed", ` + jobsConfig + `}`},
		{"delete a method", "DELETE", "auth-method/jobs", ""},
		{"create a rule", "PUT", "binding-rule", `{"ID": "` + newRowID + `", "AuthMethod": "JOBS", "BindType": "service", "BindName": "db"}`},
		{"update a rule", "PUT", "binding-rule/" + oldRowID, `{"BindType": "service", "BindName": "db"}`},
		{"delete a rule", "DELETE", "binding-rule/" + oldRowID, ""},
		{"import a login's token", "PUT", "login/import", `{` + newToken + `, "AuthMethod": "jobs"}`},
	} {
		t.Run(w.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, follower := newHangingFollower(t)
				bootstrapWithRows(a)

				follower.hangs.Store(true)
				got := a.do(w.method, "/v1/acl/"+w.path, w.body, asBootstrap)
				follower.catchUp()
				current := a.do(w.method, "/v1/acl/"+w.path, w.body, asBootstrap)

				indexOfWrite := regexp.MustCompile(`Index":` + strconv.FormatUint(a.state.Applied(), 10) + `\b`)
				want := indexOfWrite.ReplaceAllString(current.body, `Index":0`)
				if got.status != http.StatusOK || got.body != want {
					t.Errorf("got %d %s\nwant 200 %s", got.status, got.body, want)
				}
			})
		})
	}
}

func TestBootstrapTokenIsShownBeforeAFollowerHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, follower := newHangingFollower(t)
		follower.hangs.Store(true)

		r := a.do("PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "`+newRowSecret+`"}`)

		if want := `"SecretID":"` + newRowSecret + `"`; r.status != http.StatusOK || !strings.Contains(r.body, want) {
			t.Errorf("got %d %s, want 200 with %s", r.status, r.body, want)
		}
	})
}

// A secondary datacenter holds its response back until its copies have reached the index in this header. If that index
// were an old one, the secondary would report a token as deleted while its copy still works.
func TestSecondaryWaitsForAWriteThatAFollowerLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, follower := newHangingFollower(t)
		bootstrapWithRows(a)
		follower.hangs.Store(true)

		r := a.do("DELETE", "/v1/acl/token/"+oldRowID, "", asBootstrap, "X-Muster-To-Primary: 1")

		want := strconv.FormatUint(a.state.Snapshot().ACLIndex()+1, 10)
		if got := r.header.Get("X-Muster-Acl-Index"); got != want {
			t.Errorf("got %d %s with the index %q, want the index %s", r.status, r.body, got, want)
		}
	})
}
