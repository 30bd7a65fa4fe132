package needs

import (
	"testing"

	"muster/catalog/acl"
)

func token(t *testing.T, fallback acl.Level, policy string) *acl.Authorizer {
	t.Helper()
	rules, err := acl.ParseRules(policy)
	if err != nil {
		t.Fatal(err)
	}
	return acl.Compile(fallback, rules)
}

func TestMissing(t *testing.T) {
	const (
		anyNode = `node_prefix "" { policy = "read" }`
		web     = `service "web" { policy = "read" }`
		appKeys = `key_prefix "app/" { policy = "read" }`
	)

	for _, tt := range []struct {
		name   string
		allow  bool // the default policy
		policy string
		wanted []Need
		want   string
	}{
		{name: "no rules", wanted: ForService("web"), want: web + " " + anyNode},
		{name: "no rules, but the default allows", allow: true, wanted: ForService("web")},
		{name: "a deny rule beats the default", allow: true, policy: `service "web" { policy = "deny" }`, wanted: ForService("web"), want: web},
		{name: "a service without nodes", policy: web, wanted: ForService("web"), want: anyNode},
		{name: "one node is enough", policy: web + `node "n1" { policy = "write" }`, wanted: ForService("web")},
		{name: "one service is enough for all", policy: web + anyNode, wanted: ForService("")},
		{name: "a longer name is another service", policy: `service "web2" { policy = "read" }` + anyNode, wanted: ForService("web"), want: web},
		{name: "services ignore case", policy: web + anyNode, wanted: ForService("WEB")},

		{name: "a shorter prefix", policy: `key_prefix "a" { policy = "read" }`, wanted: ForKeysBelow("app/")},
		{name: "one key below the prefix", policy: `key "app/color" { policy = "read" }`, wanted: ForKeysBelow("app/")},
		{name: "another prefix", policy: `key_prefix "db/" { policy = "write" }`, wanted: ForKeysBelow("app/"), want: appKeys},
		{name: "only the key with the prefix's own name is denied", allow: true, policy: `key "app/" { policy = "deny" }`, wanted: ForKeysBelow("app/")},
		{name: "the prefix is denied", allow: true, policy: `key_prefix "app" { policy = "deny" }`, wanted: ForKeysBelow("app/"), want: appKeys},
		{name: "extra slashes fall back", policy: appKeys, wanted: ForKey("/app//color")},
		{name: "the advice has no extra slashes", wanted: ForKeysBelow("/app/"), want: appKeys},

		{name: "exec must write", policy: `key_prefix "" { policy = "read" }`, wanted: ForExec(), want: `key_prefix "_rexec/" { policy = "write" }`},
		{name: "exec with Consul's rule", policy: `key_prefix "_rexec" { policy = "write" }`, wanted: ForExec()},
		{name: "a lock needs the host's sessions", policy: appKeys, wanted: ForLock("app/.lock", "n1"), want: `session "n1" { policy = "read" }`},
		{name: "a name stays on one line", wanted: ForEvents("a\n\"b"), want: `event "a\n\"b" { policy = "read" }`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fallback := acl.Deny
			if tt.allow {
				fallback = acl.Write
			}

			got := Missing(token(t, fallback, tt.policy), tt.wanted)
			if got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
			if still := Missing(token(t, acl.Deny, got), tt.wanted); tt.policy == "" && !tt.allow && still != "" {
				t.Errorf("a policy with the advised rules still lacks %s", still)
			}
		})
	}
}
