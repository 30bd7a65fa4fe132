package httpapi

import (
	"strings"
	"testing"
)

// In these bodies a missing key means "everything", so a wrong one must not be ignored.
func TestAWrongKeySelectsNothing(t *testing.T) {
	for _, tt := range []struct{ name, method, path, body, want string }{
		{"the name of a service", "PUT", "/v1/catalog/deregister", `{"Node": "n1", "ServiceName": "web"}`, "ServiceName: unknown key"},
		{"dc for Datacenter", "PUT", "/v1/catalog/deregister", `{"Node": "n1", "dc": "dc2"}`, "dc: unknown key"},
		{"Prefix for Key", "PUT", "/v1/txn", `[{"KV": {"Verb": "delete-tree", "Prefix": "a/"}}]`, "[0].KV.Prefix: unknown key"},
		{"a key beside its operation", "PUT", "/v1/txn", `[{"KV": {"Verb": "delete-tree"}, "Key": "a/"}]`, "[0].Key: unknown key"},
		{"a key beside a row", "PUT", "/v1/txn", `[{"Node": {"Verb": "delete", "Node": {"Node": "n1"}, "Service": "web"}}]`, "Node.Service: unknown key"},
		{"Tag for Tags", "POST", "/v1/query", `{"Service": {"Service": "db", "Tag": "primary"}}`, `Service.Tag: unknown key, did you mean`},
		{"tags beside the service", "POST", "/v1/query", `{"Service": {"Service": "db"}, "Tags": ["primary"]}`, "Tags: unknown key"},
		{"MaxUses for Uses", "POST", "/v1/operator/enrolment/invitations", `{"Role": "client", "MaxUses": 1}`, "MaxUses: unknown key"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t, nil)
			twoWebs(f)
			before := f.consensus.applied()

			r := f.do(tt.method, tt.path, tt.body)

			if r.status != 400 || !strings.Contains(r.body, tt.want) {
				t.Errorf("got %d %s, want 400 with %q", r.status, r.body, tt.want)
			}
			if f.consensus.applied() != before {
				t.Error("the request has changed something")
			}
		})
	}
}

func TestTheKeysOfRealClientsAreAccepted(t *testing.T) {
	for _, tt := range []struct{ name, method, path, body string }{
		{"an address and a token", "PUT", "/v1/catalog/deregister", `{"Node": "n1", "Address": "a", "Token": "t", "WriteRequest": {"Token": "t"}}`},
		{"empty values", "PUT", "/v1/catalog/deregister", `{"Node": "n1", "Namespace": "", "Later": {"A": null, "B": [], "C": false}}`},
		{"a key that was read", "PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "k", "CreateIndex": 1, "ModifyIndex": 2, "LockIndex": 3}}]`},
		{"a node that was read", "PUT", "/v1/txn", `[{"Node": {"Verb": "delete", "Node": {"Node": "n1", "Datacenter": "dc1"}}}]`},
		{"an instance that was read", "PUT", "/v1/txn", `[{"Service": {"Verb": "set", "Node": "n1", "Service": {"Service": "a", "ContentHash": "1"}}}]`},
		{"a check that was read", "PUT", "/v1/txn", `[{"Check": {"Verb": "set", "Check": {"Node": "n1", "Name": "c", "ServiceTags": ["a"]}}}]`},
		{"a query of an old Consul", "POST", "/v1/query", `{"Service": {"Service": "db"}, "RaftIndex": {"CreateIndex": 1}}`},
		{"a query that was read", "POST", "/v1/query", `{"Service": {"Service": "db"}, "CreateIndex": 1, "ModifyIndex": 2}`},
	} {
		f := newFixture(t, nil)
		f.reachLevel()
		twoWebs(f)

		if r := f.do(tt.method, tt.path, tt.body); r.status != 200 {
			t.Errorf("%s: got %d %s, want 200", tt.name, r.status, r.body)
		}
	}
}

func TestRecurseCanBeTurnedOff(t *testing.T) {
	const onlyTheKey, wholeTree = `["job/1","other"]`, `["other"]`

	for query, left := range map[string]string{
		"recurse=false": onlyTheKey, "recurse=False": onlyTheKey, "recurse=0": onlyTheKey, "recurse=no": onlyTheKey,
		"recurse=true&recurse=false": onlyTheKey,

		"recurse": wholeTree, "recurse=": wholeTree, "recurse=True": wholeTree, "recurse=1": wholeTree, "recurse=yes": wholeTree,
	} {
		f := newFixture(t, nil)
		for _, key := range []string{"job", "job/1", "other"} {
			f.put("/v1/kv/"+key, "v")
		}

		f.do("DELETE", "/v1/kv/job?"+query, "")

		expectJSON(t, "the keys after ?"+query, f.get("/v1/kv/?keys"), left)
	}
}

func TestASwitchThatIsOffHasNoEffect(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/job", "v")
	f.put("/v1/kv/job/1", "v")
	plain := f.get("/v1/kv/job")
	mode := f.consensus.lastRead()

	for _, name := range []string{"recurse", "keys", "raw", "stale", "consistent", "pretty"} {
		if got := f.get("/v1/kv/job?" + name + "=false"); got != plain || f.consensus.lastRead() != mode {
			t.Errorf("?%s=false reads %s in mode %v, want %s in mode %v", name, got, f.consensus.lastRead(), plain, mode)
		}
	}
}

// The Orbitz client rejects tagged addresses that lack "wan".
func TestANodeWithoutTaggedAddressesHasNull(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", "TaggedAddresses": {}, "Service": {"Service": "web"}}`)

	for _, path := range []string{"catalog/nodes", "catalog/node/n1", "catalog/service/web", "health/service/web", "internal/ui/nodes"} {
		if got := f.get("/v1/" + path); !strings.Contains(got, `"Datacenter":"dc1","TaggedAddresses":null`) {
			t.Errorf("%s: the node's tagged addresses are not null in %s", path, got)
		}
	}
}

func TestAnAnonymousListSaysWhetherItIsWhole(t *testing.T) {
	g := newACLAgent(t, nil)
	g.grant("public", `key_prefix "app/" { policy = "read" } key_prefix "app/secret/" { policy = "deny" }`)
	g.manage("PUT", "/v1/acl/token/00000000-0000-0000-0000-000000000002", `{"Policies": [{"Name": "public"}]}`, new(any))

	for path, want := range map[string]string{
		"?recurse": "false", "app/?recurse": "false", "app/?keys": "false", "app/a?recurse": "true", "app/none/?keys": "true",
	} {
		if got := g.as("", "GET", "/v1/kv/"+path, "").header.Get("X-Muster-Whole-Prefix"); got != want {
			t.Errorf("%s: the header is %q, want %q", path, got, want)
		}
	}
}
