package httpapi

import (
	"context"
	"net/http"
	"time"

	"muster/catalog/acl"
)

// ACL is what enforcement, and the routes of tokens, policies and roles, need of the agent.
type ACL struct {
	// Announced is set on a client agent whose own ACLs are off. It returns the mode of the servers, which then applies to
	// catalog data and to nothing else. SetToken, ResetFile, OlderServers and AskServer are not used then.
	Announced func() acl.Mode
	Resolver  Resolver
	// AskServer resolves a secret at a server, for a client agent whose copy cannot decide. The error is Unavailable if no server
	// was asked or none answers. Nil on servers.
	AskServer func(ctx context.Context, secret string) (acl.Caller, error)
	// Config returns the configuration as it is now: a reload replaces the agent's own tokens.
	Config func() acl.Config
	// SetToken replaces a token that the agent itself uses; see [acl.AgentTokens.Set].
	SetToken func(kind, secret string) error
	// ResetFile is where an operator writes the reset index to allow one more bootstrap.
	ResetFile string
	// OlderServers names the servers that do not know ACLs yet.
	OlderServers func() []string
	// ReportOnly says that refusals are logged and counted, and the requests let through. May be nil.
	ReportOnly func() bool
	// Refused counts refusals. It must not block. May be nil.
	Refused func(Refusal)
}

// hasOwnACLs reports whether this agent's configuration turns ACLs on.
func (s *Server) hasOwnACLs() bool { return s.deps.ACL != nil && s.deps.ACL.Announced == nil }

// Resolver finds out who has a secret; see [acl.Resolver.Resolve]. An agent that is cut off from all servers answers by its down policy.
type Resolver interface {
	Resolve(t acl.Tables, secret string, now time.Time) (acl.Caller, error)
	// ResolveHash is for the tokens of prepared queries, of which client agents have hashes.
	ResolveHash(t acl.Tables, hash acl.SecretHash, now time.Time) (acl.Caller, error)
}

// errNoACL is what a Consul without ACLs says wherever they are asked for. Clients
// look for the words, and go on without a token.
var errNoACL = failf(http.StatusUnauthorized, "%s", acl.ErrDisabled)

// aclRoutes are the paths of tokens, policies and roles. Client agents hold no secrets, and every check needs the newest rows, so servers
// serve them all.
func (s *Server) aclRoutes() []route {
	if !s.hasOwnACLs() {
		off := func(*request) (answer, error) { return answer{}, errNoACL }
		return []route{
			{template: "/v1/acl/{path}", place: ofAgent, methods: allMethods(off)},
			{template: "/v1/agent/token/{kind}", place: ofAgent, methods: put(open, off)},
		}
	}
	reads, changes := needs(acl.ACL, acl.Read), needs(acl.ACL, acl.Write)
	read := func(find aclFinder) map[string]method { return get(reads, s.readACL(find)) }
	write := func(draft aclDraft) map[string]method { return put(changes, s.writeACL(draft)) }
	row := func(find aclFinder, set, del aclDraft) map[string]method {
		return map[string]method{http.MethodGet: {reads, s.readACL(find)}, http.MethodPut: {changes, s.writeACL(set)}, http.MethodDelete: {changes, s.writeACL(del)}}
	}
	return []route{
		{template: "/v1/acl/bootstrap", place: ofAgent, methods: put(open, s.bootstrapACL)}, // passes itself on
		{template: "/v1/acl/tokens", place: byServer, methods: read(listTokens)},
		{template: "/v1/acl/token", place: byServer, methods: write(draftNew(acl.Tables.CreateToken))},
		{template: "/v1/acl/token/self", place: byServer, methods: get(withToken, s.readACL(s.readOwnToken))},
		{template: "/v1/acl/token/{accessor}", place: byServer, methods: row(s.readToken, updateToken, deleteToken)},
		{template: "/v1/acl/token/{accessor}/clone", place: byServer, methods: write(cloneToken)},
		{template: "/v1/acl/policies", place: byServer, methods: read(listPolicies)},
		{template: "/v1/acl/policy", place: byServer, methods: write(draftNew(acl.Tables.CreatePolicy))},
		{template: "/v1/acl/policy/{id}", place: byServer, methods: row(readPolicy, updatePolicy, deletePolicy)},
		{template: "/v1/acl/policy/name/{name}", place: byServer, methods: read(readPolicyNamed)},
		{template: "/v1/acl/roles", place: byServer, methods: read(listRoles)},
		{template: "/v1/acl/role", place: byServer, methods: write(draftNew(acl.Tables.CreateRole))},
		{template: "/v1/acl/role/{id}", place: byServer, methods: row(readRole, updateRole, deleteRole)},
		{template: "/v1/acl/role/name/{name}", place: byServer, methods: read(readRoleNamed)},
		{template: "/v1/acl/templated-policies", place: byServer, methods: read(listTemplates)},
		{template: "/v1/acl/templated-policy/name/{name}", place: byServer, methods: read(readTemplate)},
		{template: "/v1/acl/templated-policy/preview/{name}", place: byServer, methods: map[string]method{http.MethodPost: {reads, s.readACL(previewTemplate)}}},
		{template: "/v1/acl/auth-methods", place: byServer, methods: read(listNothing)},
		{template: "/v1/acl/binding-rules", place: byServer, methods: read(listNothing)},
		{template: "/v1/acl/replication", place: byServer, methods: get(open, aclReplication)},
		{template: "/v1/acl/{path}", place: ofAgent, methods: allMethods(func(*request) (answer, error) { return answer{}, errNoRoute })},
		{template: "/v1/agent/token/{kind}", place: ofAgent, methods: put(changesAgent, s.setAgentToken)},
	}
}

// allMethods is for paths that do nothing.
func allMethods(h handler) map[string]method {
	m := method{open, h}
	return map[string]method{http.MethodGet: m, http.MethodPut: m, http.MethodPost: m, http.MethodDelete: m}
}
