package simulation

import (
	"net/http"
	"slices"
	"strings"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The tour visits the routes that have no step. The model knows who may use them, but not what they return.

// guardedReads lists routes by the resource that they need to read. NODE stands for the agent's node.
var guardedReads = map[string][]string{
	"": {
		"/v1/agent/members", "/v1/agent/checks/standing", "/v1/coordinate/nodes", "/v1/coordinate/datacenters", "/v1/event/list", "/v1/history?limit=20",
		"/v1/dns/exceptions", "/v1/health/not-reporting",
	},
	"service": {"/v1/health/connect/web", "/v1/health/ingress/web", "/v1/catalog/connect/web", "/v1/catalog/gateway-services/web"},
	"node":    {"/v1/catalog/observers/NODE"},
	"agent":   {"/v1/agent/self", "/v1/agent/metrics", "/metrics", "/v1/agent/sources"},
	"operator": {
		"/v1/operator/raft/configuration", "/v1/operator/autopilot/configuration", "/v1/operator/autopilot/state", "/v1/operator/usage",
		"/v1/operator/autopilot/health", "/v1/operator/brakes", "/v1/operator/datacenters", "/v1/operator/dnssec", "/v1/dns/keys", "/v1/dns/records",
	},
	"acl": {
		"/v1/acl/tokens", "/v1/acl/policies", "/v1/acl/roles", "/v1/acl/policy/name/services", "/v1/acl/templated-policies",
		"/v1/acl/templated-policy/name/builtin/dns", "/v1/acl/auth-methods", "/v1/acl/binding-rules",
	},
}

// openReads need no token.
var openReads = []string{
	"/v1/status/leader", "/v1/status/peers", "/v1/catalog/datacenters", "/v1/agent/version", "/v1/health/live", "/v1/agent/connect/ca/roots",
}

// errands are requests that succeed in this order with the management token, and leave nothing that the model knows. They
// are refused for a reader.
var errands = [][3]string{
	{"PUT", "/v1/dns/key/tour", `{"Names": ["*.tour"]}`},
	{"DELETE", "/v1/dns/key/tour"},
	{"PUT", "/v1/dns/flush"},
	{"PUT", "/v1/event/fire/tour"},
	{"PUT", "/v1/coordinate/update", `{"Node": "ext-` + anchor + `", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 0.5, "Height": 0.0001}}`},
	{"PUT", "/v1/operator/autopilot/configuration?cas=1", `{"CleanupDeadServers": true}`}, // min_quorum must stay
}

// forbidden are writes that no reader may make. The model would notice their effects.
var forbidden = [][3]string{
	{"PUT", "/v1/kv/keys/a", "forbidden"},
	{"DELETE", "/v1/kv/keys/?recurse"},
	{"PUT", "/v1/txn", `[{"KV": {"Verb": "delete-tree", "Key": "keys/"}}]`},
	{"PUT", "/v1/session/create"},
	{"PUT", "/v1/catalog/register", `{"Node": "forbidden", "Address": "10.9.9.9"}`},
	{"PUT", "/v1/catalog/deregister", `{"Node": "ext-` + anchor + `"}`},
	{"PUT", "/v1/agent/service/register", `{"Name": "web"}`},
	{"PUT", "/v1/agent/check/register", `{"Name": "forbidden", "TTL": "1h"}`},
	{"PUT", "/v1/agent/maintenance?enable=true"},
	{"PUT", "/v1/agent/drain"},
	{"PUT", "/v1/holds", `{"Selection": {"Service": "web"}, "Force": true}`},
	{"PUT", "/v1/holds/lift", `{"Zone": "a"}`},
	{"PUT", "/v1/agent/reload"},
	{"PUT", "/v1/agent/leave"},
	{"POST", "/v1/query", `{"Name": "forbidden", "Service": {"Service": "web"}}`},
	{"PUT", "/v1/acl/token", `{}`},
	{"DELETE", "/v1/dns/records?name=*.dhcp"},
	{"POST", "/v1/operator/raft/transfer-leader"},
	{"GET", "/v1/snapshot"},
}

func (c *cluster) tour(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || h.Datacenter != model.Home || !c.world.AllCurrent() {
		return false
	}
	for _, path := range openReads {
		if r := h.callWith("", "GET", path, ""); r.status != http.StatusOK {
			broken("a token opens exactly its routes", "%s at %s without a token: %v", path, h.Label, r)
		}
	}
	c.tourAs(h, model.Management)
	if c.ACL {
		c.tourAs(h, pick(c, plan.Readers...))
		tourTokens(h)
	}
	if c.Enrolled {
		tourEnrolment(h)
		c.named("servers")[0].call("GET", "/ui/", "") // it may be down
	}
	for _, e := range errands {
		h.demand(e[0], e[1], e[2])
	}
	h.demand("GET", "/v1/coordinate/node/ext-"+anchor, "")
	if c.Signing {
		h.demand("GET", "/v1/operator/dnssec/keys", "")
	}
	for _, path := range []string{"/v1/agent/monitor", "/v1/agent/metrics/stream"} {
		resp, err := h.send(c.running, managementToken, "GET", path, "")
		if err != nil || resp.StatusCode != http.StatusOK {
			broken("requests succeed in calm weather", "%s at %s: %v", path, h.Label, replyOf(resp, err))
		}
		must(resp.Body.Close())
	}
	session := parsed[struct{ ID string }](h.demand("PUT", "/v1/session/create", `{"TTL": "10s", "NodeChecks": []}`)).ID
	h.demand("PUT", "/v1/session/renew/"+session, "")
	h.demand("GET", "/v1/session/info/"+session, "")
	for id, r := range h.instances() {
		h.demand("GET", "/v1/agent/service/"+id, "")
		h.call("GET", "/v1/agent/health/service/id/"+id, "") // their status is that of the instance
		if h.call("GET", "/v1/agent/health/service/name/"+r.Service, ""); r.Check != "" {
			h.demand("GET", "/v1/agent/check/"+r.Check+"/history", "")
		}
	}
	for _, name := range plan.Queries {
		h.call("GET", "/v1/query/"+name+"/explain", "") // it may not exist
	}
	return true
}

// tourAs checks which routes a reader may use.
func (c *cluster) tourAs(h *host, reader string) {
	const promise = "a token opens exactly its routes"
	for resource, paths := range guardedReads {
		name := map[string]string{"agent": h.Node, "node": h.Node, "service": "web"}[resource]
		mayAllow, mayRefuse := c.world.Access(reader, resource, name)
		for _, path := range paths {
			if resource == "acl" && !c.ACL || reader != model.Management && c.opensToAll(h, path) {
				continue
			}
			r := h.callWith(tokenOf(reader), "GET", strings.ReplaceAll(path, "NODE", h.Node), "")
			served := r.status == http.StatusOK || r.status == http.StatusTooManyRequests && strings.HasSuffix(path, "/health")
			if !(served && (mayAllow || resource == "") || r.status == http.StatusForbidden && mayRefuse) {
				broken(promise, "%s at %s as %s: %v", path, h.Label, reader, r)
			}
		}
	}
	if reader == model.Management {
		return
	}
	for _, w := range slices.Concat(errands, forbidden) {
		if c.opensToAll(h, w[1]) {
			continue
		}
		r := h.callWith(tokenOf(reader), w[0], w[1], w[2])
		if refused := r.status == http.StatusForbidden || r.status == http.StatusConflict && strings.Contains(r.body, "Permission denied"); !refused {
			broken(promise, "%s %s at %s as %s: %v", w[0], w[1], h.Label, reader, r)
		}
	}
}

func tourTokens(h *host) {
	own := parsed[struct{ AccessorID string }](h.demand("GET", "/v1/acl/token/self", "")).AccessorID
	clone := parsed[struct{ AccessorID string }](h.demand("PUT", "/v1/acl/token/"+own+"/clone", "{}")).AccessorID
	h.demand("DELETE", "/v1/acl/token/"+clone, "")
	role := parsed[struct{ ID string }](h.demand("PUT", "/v1/acl/role", `{"Name": "tour"}`)).ID
	h.demand("GET", "/v1/acl/role/name/tour", "")
	h.demand("DELETE", "/v1/acl/role/"+role, "")
	h.demand("POST", "/v1/acl/templated-policy/preview/builtin/service", `{"Name": "web"}`)
	h.demand("POST", "/v1/internal/acl/authorize", `[{"Resource": "key", "Access": "read", "Segment": "a"}]`)
	h.demand("GET", "/v1/acl/replication", "")
	h.demand("PUT", "/v1/agent/token/default", `{"Token": ""}`)
}

func tourEnrolment(h *host) {
	const path = "/v1/operator/enrolment/"
	h.demand("DELETE", path+"invitation/"+parsed[struct{ ID string }](h.demand("POST", path+"invitations", `{"Role": "client"}`)).ID, "")
	h.demand("GET", path+"hosts", "")
}
