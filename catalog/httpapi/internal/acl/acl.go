// Package acl serves tokens, policies, roles and the ACL bootstrap. Package endpoint enforces them.
package acl

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/google/uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// Deps is what the handlers need.
type Deps struct {
	Datacenter string
	Node       string
	ACL        *endpoint.ACL // nil: ACLs are disabled
	Log        *slog.Logger
}

type handlers struct{ Deps }

// errNoACL is what a Consul without ACLs says wherever they are asked for. Clients
// look for the words, and go on without a token.
var errNoACL = endpoint.Errorf(http.StatusUnauthorized, "%s", acl.ErrDisabled)

// aclRoutes are the paths of tokens, policies and roles. Client agents hold no secrets, and every check needs the newest rows, so servers
// serve them all.
func Routes(d Deps) []endpoint.Route {
	h := &handlers{d}
	if !h.ACL.Configured() {
		off := func(*endpoint.Request) (endpoint.Response, error) { return endpoint.Response{}, errNoACL }
		return []endpoint.Route{
			endpoint.NewRoute("/v1/acl/{path}", endpoint.Local, allMethods(off)...),
			endpoint.NewRoute("/v1/agent/token/{kind}", endpoint.Local, endpoint.Put(endpoint.Public, off)),
		}
	}
	reads, changes := endpoint.Requires(acl.ACL, acl.Read), endpoint.Requires(acl.ACL, acl.Write)
	read := func(find aclFinder) endpoint.Method { return endpoint.Get(reads, h.readACL(find)) }
	write := func(draft aclDraft) endpoint.Method { return endpoint.Put(changes, h.writeACL(draft)) }
	remove := func(draft aclDraft) endpoint.Method { return endpoint.Delete(changes, h.writeACL(draft)) }
	return []endpoint.Route{
		endpoint.NewRoute("/v1/acl/bootstrap", endpoint.Local, endpoint.Put(endpoint.Public, h.bootstrapACL)), // passes itself on
		endpoint.NewRoute("/v1/acl/tokens", endpoint.OnServer, read(listTokens)),
		endpoint.NewRoute("/v1/acl/token", endpoint.OnServer, write(draftNew(acl.Tables.CreateToken))),
		endpoint.NewRoute("/v1/acl/token/self", endpoint.OnServer, endpoint.Get(endpoint.AnyToken, h.readACL(h.readOwnToken))),
		endpoint.NewRoute("/v1/acl/token/{accessor}", endpoint.OnServer, read(h.readToken), write(updateToken), remove(deleteToken)),
		endpoint.NewRoute("/v1/acl/token/{accessor}/clone", endpoint.OnServer, write(cloneToken)),
		endpoint.NewRoute("/v1/acl/policies", endpoint.OnServer, read(listPolicies)),
		endpoint.NewRoute("/v1/acl/policy", endpoint.OnServer, write(draftNew(acl.Tables.CreatePolicy))),
		endpoint.NewRoute("/v1/acl/policy/{id}", endpoint.OnServer, read(readPolicy), write(updatePolicy), remove(deletePolicy)),
		endpoint.NewRoute("/v1/acl/policy/name/{name}", endpoint.OnServer, read(readPolicyNamed)),
		endpoint.NewRoute("/v1/acl/roles", endpoint.OnServer, read(listRoles)),
		endpoint.NewRoute("/v1/acl/role", endpoint.OnServer, write(draftNew(acl.Tables.CreateRole))),
		endpoint.NewRoute("/v1/acl/role/{id}", endpoint.OnServer, read(readRole), write(updateRole), remove(deleteRole)),
		endpoint.NewRoute("/v1/acl/role/name/{name}", endpoint.OnServer, read(readRoleNamed)),
		endpoint.NewRoute("/v1/acl/templated-policies", endpoint.OnServer, read(listTemplates)),
		endpoint.NewRoute("/v1/acl/templated-policy/name/{name}", endpoint.OnServer, read(readTemplate)),
		endpoint.NewRoute("/v1/acl/templated-policy/preview/{name}", endpoint.OnServer, endpoint.Post(reads, h.readACL(previewTemplate))),
		endpoint.NewRoute("/v1/acl/auth-methods", endpoint.OnServer, read(listNothing)),
		endpoint.NewRoute("/v1/acl/binding-rules", endpoint.OnServer, read(listNothing)),
		endpoint.NewRoute("/v1/acl/replication", endpoint.OnServer, endpoint.Get(endpoint.Public, aclReplication)),
		endpoint.NewRoute("/v1/acl/{path}", endpoint.Local, allMethods(func(*endpoint.Request) (endpoint.Response, error) { return endpoint.Response{}, endpoint.ErrNoRoute })...),
		endpoint.NewRoute("/v1/agent/token/{kind}", endpoint.Local, endpoint.Put(endpoint.AgentWrite, h.setAgentToken)),
		endpoint.NewRoute("/v1/internal/acl/authorize", endpoint.Local, endpoint.Post(endpoint.AnyToken, h.authorize)),
	}
}

// allMethods is for paths that do nothing.
func allMethods(h endpoint.Handler) []endpoint.Method {
	p := endpoint.Public
	return []endpoint.Method{endpoint.Get(p, h), endpoint.Put(p, h), endpoint.Post(p, h), endpoint.Delete(p, h)}
}

// aclFinder answers a read of ACLs for a caller who may read them.
type aclFinder func(r *endpoint.Request, snap *state.Snapshot, who acl.Caller) (endpoint.Result, error)

// readACL serves a read.
func (h *handlers) readACL(find aclFinder) endpoint.Handler {
	return func(r *endpoint.Request) (endpoint.Response, error) {
		a, err := r.Read(func(snap *state.Snapshot) (endpoint.Result, error) { return find(r, snap, r.Caller()) })
		return a, endpoint.ACLError(err)
	}
}

// writeACL serves a change. The answer is the row as it is then, or true for one that is gone.
func (h *handlers) writeACL(draft aclDraft) endpoint.Handler {
	return func(r *endpoint.Request) (endpoint.Response, error) {
		snap, err := h.currentACL(r)
		if err == nil {
			err = r.Reauthenticate(snap.ACL())
		}
		if err != nil {
			return endpoint.Response{}, endpoint.ACLError(err)
		}
		c, err := draft(r, snap.ACL(), r.Caller())
		if err == nil {
			snap, err = h.changeACL(r, c)
		}
		if err != nil {
			return endpoint.Response{}, endpoint.ACLError(err)
		}
		a, err := written(snap.ACL(), c)
		return a, endpoint.ACLError(err)
	}
}

// currentACL returns the state with all that was written before the request. The policy that a new token names may have been made a moment
// ago, by way of another server.
func (h *handlers) currentACL(r *endpoint.Request) (*state.Snapshot, error) {
	if _, err := r.WaitFresh(catalog.Default); err != nil {
		return nil, err
	}
	return r.UnfilteredSnapshot(), nil
}

// changeACL commits a change and returns the state that has it.
func (h *handlers) changeACL(r *endpoint.Request, c acl.Change) (*state.Snapshot, error) {
	if err := h.takesACL(r); err != nil {
		return nil, err
	}
	if _, err := r.Apply(&command.ChangeACL{Change: c}); err != nil {
		return nil, err
	}
	return h.currentACL(r)
}

// takesACL returns why ACLs cannot be changed yet, with the servers that must be upgraded first.
func (h *handlers) takesACL(r *endpoint.Request) error {
	err := r.UnfilteredSnapshot().TakesACL()
	if err == nil {
		return nil
	}
	if older := h.ACL.OlderServers(); len(older) > 0 {
		return catalog.Errorf(catalog.CodeOf(err), "%w; upgrade %q", err, older)
	}
	return err
}

// decodeACL reads the token, policy or role of a request. An empty one would be a token that is of no use, or an update that takes everything away.
func decodeACL(r *endpoint.Request, into any) error {
	if len(r.Body) == 0 {
		return catalog.Errorf(catalog.Invalid, "body: is missing, send an object in JSON")
	}
	return acl.DecodeBody(r.Body, into)
}

// written answers with the row that a change has made.
func written(t acl.Tables, c acl.Change) (endpoint.Response, error) {
	var row any = true
	known := true
	switch {
	case c.SetToken != nil:
		row, known = t.Token(c.SetToken.AccessorID)
	case c.SetPolicy != nil:
		row, known = t.Policy(c.SetPolicy.ID)
	case c.SetRole != nil:
		row, known = t.Role(c.SetRole.ID)
	}
	if !known {
		return endpoint.Response{}, catalog.Errorf(catalog.NotFound, "it was written, but somebody has deleted it since")
	}
	return endpoint.JSON(row), nil
}

// newRow returns what a new token, policy or role takes from outside.
func newRow() acl.Fresh {
	return acl.Fresh{ID: uuid.NewString(), Secret: uuid.NewString(), Now: time.Now().UTC()}
}

// accessQuestion asks whether the token of a request has a level of access to an object. The keys are Consul's.
type accessQuestion struct {
	Resource string
	Access   string
	Segment  string `json:",omitempty"` // the object's name
}

type accessAnswer struct {
	accessQuestion
	Allow bool
}

var (
	askedResources = byNames(acl.ACL, acl.Agent, acl.Event, acl.Key, acl.Keyring, acl.Node, acl.Operator, acl.Query, acl.Service, acl.Session)
	askedLevels    = byNames(acl.Read, acl.List, acl.Write)
)

// authorize tells pages what they can offer. Nothing is refused by it, so nothing is logged.
func (h *handlers) authorize(r *endpoint.Request) (endpoint.Response, error) {
	var questions []accessQuestion
	if err := r.Decode(&questions); err != nil {
		return endpoint.Response{}, err
	}
	answers := make([]accessAnswer, 0, len(questions))
	for _, q := range questions {
		of, known := askedResources[q.Resource]
		level, is := askedLevels[q.Access]
		if !known || !is {
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "there is no access %.20q to a %.20q", q.Access, q.Resource)
		}
		allow := r.Check(of, level, q.Segment) == nil || r.ReportOnly() && of != acl.ACL
		answers = append(answers, accessAnswer{q, allow})
	}
	return endpoint.JSON(answers), nil
}

// byNames returns values by their names.
func byNames[T interface{ String() string }](values ...T) map[string]T {
	byName := map[string]T{}
	for _, v := range values {
		byName[v.String()] = v
	}
	return byName
}
