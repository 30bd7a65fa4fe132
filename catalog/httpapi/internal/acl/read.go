package acl

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// tokenFor returns a token as a caller may see it.
func tokenFor(who acl.Caller, t acl.Token) acl.Token {
	if t.AccessorID != who.AccessorID && !who.Decide(acl.ACL, "").Allows(acl.Write) {
		return t.Hide()
	}
	return t
}

func listTokens(r *endpoint.Request, snap *state.Snapshot, who acl.Caller) (endpoint.Result, error) {
	now, list := time.Now(), []acl.Token{}
	filter, method := acl.TokenFilter{Policy: r.Query.Get("policy"), Role: r.Query.Get("role"), Service: r.Query.Get("servicename")}, r.Query.Get("authmethod")
	given := slices.DeleteFunc([]string{filter.Policy, filter.Role, filter.Service, method}, func(s string) bool { return s == "" })
	if len(given) > 1 {
		return endpoint.Result{}, catalog.Errorf(catalog.Invalid, "can only filter by one of policy, role, servicename, authmethod")
	}
	if method == "" { // no token comes from a login
		for t := range snap.ACL().Tokens(filter) {
			if !t.Expired(now) {
				list = append(list, tokenFor(who, t))
			}
		}
	}
	return endpoint.Result{Value: list, Mark: snap.TokensMark()}, nil
}

func (h *handlers) readToken(r *endpoint.Request, snap *state.Snapshot, who acl.Caller) (endpoint.Result, error) {
	accessor, err := r.PathName("accessor")
	if err != nil {
		return endpoint.Result{}, err
	}
	return h.foundToken(r, snap, who, accessor)
}

// readOwnToken shows the token of the request, with its secret. The anonymous token is nobody's own.
func (h *handlers) readOwnToken(r *endpoint.Request, snap *state.Snapshot, who acl.Caller) (endpoint.Result, error) {
	if r.Secret() == "" {
		return endpoint.Result{}, acl.ErrNoToken
	}
	return h.foundToken(r, snap, who, who.AccessorID)
}

// foundToken returns a token, with ?expanded all that decides what it may do.
func (h *handlers) foundToken(r *endpoint.Request, snap *state.Snapshot, who acl.Caller, accessor string) (endpoint.Result, error) {
	t, known := snap.ACL().Token(accessor)
	if !known || t.Expired(time.Now()) {
		return endpoint.Result{}, acl.ErrNoToken
	}
	t = tokenFor(who, t)
	if !r.Has("expanded") {
		return endpoint.Result{Value: t, Mark: snap.TokensMark()}, nil
	}
	whole, err := snap.ACL().Expand(t)
	cfg := h.ACL.Config()
	whole.AgentACLDefaultPolicy, whole.AgentACLDownPolicy, whole.ResolvedByAgent = cfg.DefaultPolicy, cfg.DownPolicy, h.Node
	return endpoint.Result{Value: whole, Mark: snap.TokensMark()}, err
}

func listPolicies(_ *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	list := []acl.Policy{}
	for row := range snap.ACL().PolicyRows() {
		p := *row
		p.Rules = "" // lists have none
		list = append(list, p)
	}
	return endpoint.Result{Value: list, Mark: snap.PoliciesMark()}, nil
}

func readPolicy(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return foundBy(r, "id", snap.ACL().Policy, snap.PoliciesMark(), acl.ErrNoPolicy)
}

func readPolicyNamed(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return foundBy(r, "name", snap.ACL().PolicyNamed, snap.PoliciesMark(), acl.ErrNoPolicy)
}

// foundBy returns the row that a parameter of the path names.
func foundBy[T any](r *endpoint.Request, param string, find func(string) (T, bool), mark state.QueryIndex, none error) (endpoint.Result, error) {
	name, err := r.PathName(param)
	if err != nil {
		return endpoint.Result{}, err
	}
	row, known := find(name)
	if !known {
		return endpoint.Result{}, none
	}
	return endpoint.Result{Value: row, Mark: mark}, nil
}

func listRoles(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	list := []acl.Role{}
	for role := range snap.ACL().Roles(r.Query.Get("policy")) {
		list = append(list, role)
	}
	return endpoint.Result{Value: list, Mark: snap.RolesMark()}, nil
}

func readRole(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return foundBy(r, "id", snap.ACL().Role, snap.RolesMark(), acl.ErrNoRole)
}

func readRoleNamed(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return foundBy(r, "name", snap.ACL().RoleNamed, snap.RolesMark(), acl.ErrNoRole)
}

// listTemplates answers with an object: names and templates.
func listTemplates(*endpoint.Request, *state.Snapshot, acl.Caller) (endpoint.Result, error) {
	byName := map[string]acl.Template{}
	for _, t := range acl.Templates() {
		byName[t.TemplateName] = t
	}
	return endpoint.Result{Value: byName}, nil
}

func readTemplate(r *endpoint.Request, _ *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	name, err := r.PathName("name")
	if err != nil {
		return endpoint.Result{}, err
	}
	t, known := acl.TemplateNamed(name)
	if !known {
		return endpoint.Result{}, catalog.Errorf(catalog.Invalid, "there is no templated policy %.80q; /v1/acl/templated-policies lists them", name)
	}
	return endpoint.Result{Value: t}, nil
}

// previewTemplate answers with the policy that a template makes of the variables in the body.
func previewTemplate(r *endpoint.Request, _ *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	name, err := r.PathName("name")
	if err != nil {
		return endpoint.Result{}, err
	}
	var in acl.TemplateVariables
	if len(r.Body) > 0 {
		if err := acl.DecodeBody(r.Body, &in); err != nil {
			return endpoint.Result{}, err
		}
	}
	p, err := (&acl.TemplatedPolicy{TemplateName: name, TemplateVariables: &in}).Policy()
	return endpoint.Result{Value: p}, err
}

// listNothing answers for logins, of which there are none.
func listNothing(*endpoint.Request, *state.Snapshot, acl.Caller) (endpoint.Result, error) {
	return endpoint.Result{Value: []struct{}{}}, nil
}

// aclReplication says that this datacenter copies no ACLs from another one.
func aclReplication(*endpoint.Request) (endpoint.Response, error) {
	var status struct {
		Enabled, Running                     bool
		SourceDatacenter, ReplicationType    string
		ReplicatedIndex, ReplicatedRoleIndex uint64
		ReplicatedTokenIndex                 uint64
		LastSuccess, LastError               time.Time
		LastErrorMessage                     string
	}
	return endpoint.JSON(status), nil
}
