package simulation

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/cmd/muster/console"
)

// tokenOf returns the secret of a reader.
func tokenOf(reader string) string {
	if reader == model.Management {
		return managementToken
	}
	return secret(reader)
}

// rulesOf returns rights in the language of policies.
func rulesOf(r model.Rights) string {
	var rules strings.Builder
	for _, key := range slices.Sorted(maps.Keys(r)) {
		if resource, name, named := strings.Cut(key, ":"); named {
			fmt.Fprintf(&rules, "%s %q { policy = %q }\n", resource, name, r[key])
		} else {
			fmt.Fprintf(&rules, "%s = %q\n", resource, r[key])
		}
	}
	return rules.String()
}

// grant writes the policy of a reader, and creates what is missing to make it count. Or it deletes the reader's token.
func (c *cluster) grant(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || h.Datacenter != model.Home || !c.ACL {
		return false
	}
	n := slices.Index(plan.Readers, s.Name)
	id := fmt.Sprintf("00000000-0000-4000-8000-0000000002%02d", n) // of the policy, the role and the token
	exists := func(kind string) bool { return h.call("GET", "/v1/acl/"+kind+"/"+id, "").status == http.StatusOK }
	if s.Off {
		if !exists("token") {
			return false
		}
		c.world.Granted(h.demand("DELETE", "/v1/acl/token/"+id, "").outcome(), s.Name, nil)
		return true
	}
	c.granted.Store(time.Now().UnixNano())
	path, link := "/v1/acl/policy", []object{{"ID": id}}
	if exists("policy") {
		path += "/" + id
	}
	h.demand("PUT", path, jsonOf(object{"ID": id, "Name": s.Name, "Rules": rulesOf(s.Rights)}))
	token := object{"AccessorID": id, "SecretID": tokenOf(s.Name), []string{"Policies", "Roles"}[n]: link}
	if token["Roles"] != nil && !exists("role") {
		h.demand("PUT", "/v1/acl/role", jsonOf(object{"ID": id, "Name": s.Name, "Policies": link}))
	}
	if !exists("token") {
		h.demand("PUT", "/v1/acl/token", jsonOf(token))
	}
	c.world.Granted(model.Done, s.Name, &s.Rights)
	return true
}

// revoke deletes the token of the revocable instances.
func (c *cluster) revoke(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.ACL || c.revoked || !c.world.CanRevoke() {
		return false
	}
	for _, other := range c.hosts {
		for id, r := range other.instances() {
			if r.Revocable && other.saved.maintenance[id].drain { // its end would need the token
				return false
			}
		}
	}
	c.revoked = true
	c.world.Revoked()
	c.accepted(h, h.call("DELETE", "/v1/acl/token/"+revocableAccessor, ""), false)
	return true
}

// guestToken may read services, nodes, sessions, agents and the keys of the step "key".
const guestToken = "00000000-0000-4000-8000-00000000000b"

// prying lists requests whose replies hold secrets for a management token, or might by mistake.
var prying = [][3]string{
	{"GET", "/v1/kv/private/password"},
	{"GET", "/v1/kv/private/password?raw&stale"},
	{"GET", "/v1/kv/p?recurse"},
	{"GET", "/v1/kv/p?recurse&dc=dc1"},
	{"PUT", "/v1/txn", `[{"KV":{"Verb":"get-tree","Key":"p"}}]`},
	{"PUT", "/v1/txn?stale", `[{"KV":{"Verb":"get","Key":"private/password"}}]`},
	{"PUT", "/v1/txn", `[{"KV":{"Verb":"check-not-exists","Key":"keys/none"}},{"KV":{"Verb":"get-tree","Key":""}}]`},
	{"GET", "/v1/acl/tokens"},
	{"GET", "/v1/acl/token/" + revocableAccessor},
	{"GET", "/v1/acl/token/self"},
	{"GET", "/v1/agent/self"},
	{"GET", "/v1/agent/services"},
	{"GET", "/v1/agent/checks"},
	{"GET", "/v1/agent/members"},
	{"GET", "/v1/health/state/any"},
	{"GET", "/v1/dns/explain?name=web.service.consul"},
	{"GET", "/v1/dns/keys"},
	{"GET", "/v1/operator/keyring?local-only"},
	{"GET", "/v1/operator/dnssec/keys"},
	{"GET", "/v1/snapshot?stale"},
}

// trespass uses a host's own token to remove the instances of other nodes.
func (c *cluster) trespass(h *host) {
	token := readFile(h.configDir(), console.HostTokenFile)

	for _, service := range plan.Services {
		instances, err := decode[[]struct{ Node, ServiceID string }](h.call("GET", "/v1/catalog/service/"+service+"?stale", ""))
		if err != nil {
			return // the agent has no catalog
		}

		for _, i := range instances {
			if strings.EqualFold(i.Node, h.Node) {
				continue
			}

			body := fmt.Sprintf(`{"Node": %q, "ServiceID": %q}`, i.Node, i.ServiceID)
			switch r := h.callWith(token, "PUT", "/v1/catalog/deregister", body); r.status {
			case http.StatusOK:
				broken("a host changes only the services of its node", "%s has removed %s", h.Label, body)
			case http.StatusForbidden:
			default:
				return // requests wait for a leader
			}
		}
	}
}

// intrude asks for secrets without the right. Only a complete refusal protects those that the reply would encode.
func (c *cluster) intrude(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || !c.ACL {
		return false
	}
	if c.Enrolled && h.Datacenter == model.Home {
		c.trespass(h)
	}

	encodedMark := base64.StdEncoding.EncodeToString([]byte(mark[:12]))
	began := time.Now()
	for _, i := range c.rng.Perm(len(prying)) {
		method, path, body := prying[i][0], prying[i][1], prying[i][2]
		for _, token := range []string{"", guestToken, "00000000-0000-4000-8000-00000000000c"} {
			r := h.callWith(token, method, path, body)
			opaque := strings.HasPrefix(path, "/v1/snapshot") || strings.HasSuffix(path, "dnssec/keys")
			if strings.Contains(r.body, mark) || strings.Contains(r.body, encodedMark) || opaque && r.status == http.StatusOK {
				broken("secrets stay secret", "%s %s %s at %s with the token %q: %v", method, path, body, h.Label, token, r)
			}
			if time.Since(began) > 10*time.Second { // requests wait for a leader
				return true
			}
		}
	}
	return true
}
