package simulation

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// This file follows "A client with other settings" in security.md, and "With ACLs" in dns.md. The model knows neither: a
// client's settings must not change what any other check expects of the cluster's data.

// hiddenService is what [plan.NarrowToken] may not read.
const hiddenService = "anchor"

func (c *cluster) createDNSTokens(at *host) {
	at.insist("PUT", "/v1/acl/policy", jsonOf(object{"Name": "hide", "Rules": `service "` + hiddenService + `" { policy = "deny" }`}))
	for name, policies := range map[string][]object{plan.WideToken: nil, plan.NarrowToken: {{"Name": "hide"}}} {
		at.insist("PUT", "/v1/acl/token", jsonOf(object{
			"SecretID": secret(name), "Policies": policies, "TemplatedPolicies": []object{{"TemplateName": "builtin/dns"}},
		}))
	}
}

// permissionsFile sorts after the other files, and so overrides their acl block.
func (h *host) permissionsFile() string { return filepath.Join(h.configDir(), "permissions.json") }

// writePermissions gives a client its own ACL settings.
func (c *cluster) writePermissions(h *host) {
	p, differs := c.Permissions[h.Label]
	if !differs {
		return
	}
	block := object{"report_only": p.Report}
	if p.Allow {
		block["default_policy"] = "allow"
	}
	if p.DNS != "" {
		block["tokens"] = object{"dns": secret(p.DNS)}
	}
	must(os.WriteFile(h.permissionsFile(), []byte(jsonOf(object{"acl": block})), 0o600))
}

// opensToAll reports whether a path is about a client's own state, and the client's own settings refuse nobody.
func (c *cluster) opensToAll(h *host, path string) bool {
	p := c.Permissions[h.Label]
	own := strings.HasPrefix(path, "/v1/agent/") && !sharedWithCluster.MatchString(path)
	return (p.Allow || p.Report) && (own || path == "/metrics" || path == "/v1/dns/flush")
}

// sharedWithCluster matches the paths below /v1/agent/ that the servers' mode covers too.
var sharedWithCluster = regexp.MustCompile(`/(members|force-leave|(de)?register|maintenance|drain|check/(pass|warn|fail|update))\b`)

// checkNarrowAnswer checks a reply that the agent's token for DNS restricts. It returns false for any other.
func (c *cluster) checkNarrowAnswer(h *host, q model.Question, r *mdns.Msg) bool {
	if p := c.Permissions[h.Label]; p.DNS != plan.NarrowToken || p.Report {
		return false
	}
	names := func(rr mdns.RR) bool {
		text := strings.ToLower(rr.String())
		return strings.Contains(text, hiddenService+".service.") || strings.Contains(text, "_"+hiddenService+"._")
	}
	refused := r.Rcode == mdns.RcodeRefused
	failed := r.Rcode == mdns.RcodeServerFailure && c.world.MayFail(h.Label, q.Datacenter)
	hidden := q.Subject == hiddenService
	if hidden && !refused && !failed || slices.ContainsFunc(r.Answer, names) {
		broken("DNS shows only what its token may read", "%s, %s %s: %v", h.Label, q.Name(), q.Type, r)
	}
	// A refusal also hides that nothing has an address.
	return hidden || q.Kind == model.ListName || q.Kind == model.ReverseName && refused
}

// revealing lists reads whose replies name the node of the anchor.
var revealing = []string{
	"/v1/catalog/nodes", "/v1/catalog/service/anchor", "/v1/health/service/anchor", "/v1/health/state/any", "/v1/internal/ui/nodes",
	"/v1/prometheus/sd", "/v1/dns/explain?name=anchor.service.consul",
}

// checkClosed reads the catalog without a valid token. That must show nothing, in any weather and at any agent.
func (c *cluster) checkClosed(h *host) {
	if !c.ACL {
		return
	}
	path, token := withParameter(pick(c, revealing...), pick(c, "stale", "cached")), ""
	if c.world.Calm() { // otherwise the agent waits for a leader
		token = pick(c, "", secret("unknown"))
	} else if h.Server {
		return
	}
	if r := h.callWith(token, "GET", path, ""); r.status == http.StatusOK && strings.Contains(r.body, model.ExternalNode(anchor)) {
		broken("a client allows nothing that its servers refuse", "%s at %s with the token %q: %v", path, h.Label, token, r)
	}
}
