package doctor

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
)

func TestEvaluateTokens(t *testing.T) {
	now := time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)
	for _, v := range []findingsCase{
		{"well", tokenFindings(map[string]string{"dns_accessor": "d", "agent_accessor": "a", "agent_expires": "2027-06-01T00:00:00Z"}, now),
			"ok ACLs are on, and the agent's own tokens have the permissions that they need"},
		{"no permissions", tokenFindings(map[string]string{
			"dns_accessor": "d", "dns_lacks": "service:read on all names", "agent_accessor": "anonymous", "agent_lacks": `node:write on "n1"`,
		}, now), "warn DNS refuses names: the token in acl.tokens.dns or acl.tokens.default (d) lacks service:read on all names\n" +
			`warn the agent cannot keep its own node in the catalog: the token in acl.tokens.agent or acl.tokens.default (anonymous) lacks node:write on "n1"`},
		{"deleted", tokenFindings(map[string]string{"dns_error": "ACL not found"}, now),
			"FAIL DNS refuses names: the token in acl.tokens.dns or acl.tokens.default cannot be used: ACL not found"},
		{"not for long", tokenFindings(map[string]string{"default_accessor": "x", "default_expires": "2026-12-25T00:00:00Z"}, now),
			"warn the token in acl.tokens.default (x) expires at 2026-12-25T00:00:00Z. From then on HTTP requests without a token are refused"},
		{"refused registrations", tokenFindings(map[string]string{"refused service a": "ACL not found", "refused service b": "ACL not found"}, now),
			"FAIL ACLs refuse the registration of service a, service b: ACL not found"},
		{"a watch that can see nothing", tokenFindings(map[string]string{"idle setting 1": "the handler does not run"}, now),
			"warn the handler does not run"},
		{"the same mode, or an older release", evaluateModes("deny", "deny", ""), ""},
		{"a client without ACLs", evaluateModes("deny", "off"), `FAIL ACL modes differ: it is "off" on n1, and "deny" on the servers`},
		{"during the switch", evaluateModes("deny+report", "deny", "off"), `warn ACL modes differ: it is "deny" on n1, and "deny+report" on the servers` + "\n" +
			`warn ACL modes differ: it is "off" on n2, and "deny+report" on the servers`},
		{"ACLs off", checkTokens(t.Context(), &agentInfo{self: &api.AgentSelf{}}), ""},
		{"no agent", checkTokens(t.Context(), &agentInfo{}), ""},
		{"the host is revoked", evaluateAgentError(&client.Error{Status: http.StatusInternalServerError, Code: api.TokenUnchecked, Message: "cannot ask the leader"}, "", false, nil),
			"FAIL it runs, but cannot check the token: cannot ask the leader"},
		{"doctor itself has no token", evaluateAgentError(&client.Error{Status: http.StatusForbidden, Message: "Permission denied: anonymous token. The anonymous token is used"}, "", false, nil),
			"FAIL it runs, but refuses the request: Permission denied: anonymous token"},
	} {
		v.check(t)
	}
}

// evaluateModes evaluates a cluster in which the server has the first ACL mode and clients have the others.
func evaluateModes(all ...string) []Finding {
	var members []api.AgentMember
	for i, mode := range all {
		members = append(members, tagged(member(fmt.Sprint("n", i), api.MemberAlive, "1"), api.TagACL, mode))
	}
	members[0].Tags["role"] = "consul"
	return evaluateACLModes(members)
}

func TestServiceWhoseTokenIsGone(t *testing.T) {
	got := tokenFindings(map[string]string{"gone token of web": "ACL not found", "refused service web": "ACL not found", "gone token of db": "ACL not found"}, time.Now())
	if len(got) != 1 || got[0].Text != "the token of these services is gone: db, web" {
		t.Errorf("%+v", got)
	}
}

func tokenFindings(group map[string]string, now time.Time) []Finding {
	return evaluateTokens(stats.Values{"acl": group}, now)
}

func TestAgentTokenWithoutNodeWrite(t *testing.T) {
	const (
		lack     = `: the token in acl.tokens.agent or acl.tokens.default (a) lacks node:write on "n1"`
		keepsDNS = "warn the agent cannot keep its own node in the catalog" + lack
		losesDNS = "FAIL the agent cannot keep its own node in the catalog, and this host loses DNS once a server refuses it the catalog" + lack
	)
	findings := func(info stats.Values) []Finding {
		info["acl"] = map[string]string{"agent_accessor": "a", "agent_lacks": `node:write on "n1"`}
		return evaluateTokens(info, time.Now())
	}

	for _, v := range []findingsCase{
		{"a server", findings(stats.Values{}), keepsDNS},
		{"a client with a certificate", findings(stats.Values{"view": {"needs_token": "false"}, "tls": {}}), keepsDNS},
		{"a client with only a CA", findings(stats.Values{"view": {"needs_token": "true"}, "tls": {}}), losesDNS},
	} {
		v.check(t)
	}
}
