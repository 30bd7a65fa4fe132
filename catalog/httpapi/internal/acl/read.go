package acl

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// redactToken hides the secret, unless it is the caller's own or the caller has acl:write.
func redactToken(caller acl.Caller, t acl.Token) acl.Token {
	if t.AccessorID != caller.AccessorID && !caller.Decide(acl.ACL, "").Allows(acl.Write) {
		return t.Hide()
	}
	return withoutHash(t)
}

// withoutHash hides the secret of a token that came from another datacenter, and has only its hash.
func withoutHash(t acl.Token) acl.Token {
	if t.SecretHash != nil {
		return t.Hide()
	}
	return t
}

func listTokens(r *endpoint.Request, snap *state.Snapshot, caller acl.Caller) (endpoint.Result, error) {
	now, list := time.Now(), []acl.Token{}
	filter := acl.TokenFilter{Policy: r.Query.Get("policy"), Role: r.Query.Get("role"), Service: r.Query.Get("servicename"), Method: r.Query.Get("authmethod")}
	given := slices.DeleteFunc([]string{filter.Policy, filter.Role, filter.Service, filter.Method}, func(s string) bool { return s == "" })
	if len(given) > 1 {
		return endpoint.Result{}, catalog.Errorf(catalog.Invalid, "can only filter by one of policy, role, servicename, authmethod")
	}
	for t := range snap.ACL().Tokens(filter) {
		if !t.Expired(now) {
			list = append(list, redactToken(caller, t))
		}
	}
	return endpoint.Result{Value: list, Index: snap.TokensIndex()}, nil
}

func (h *handlers) readToken(r *endpoint.Request, snap *state.Snapshot, caller acl.Caller) (endpoint.Result, error) {
	accessor, err := r.PathName("accessor")
	if err != nil {
		return endpoint.Result{}, err
	}
	return h.tokenResult(r, snap, caller, accessor)
}

// readOwnToken returns the request's token with its secret. It does not return the anonymous token.
func (h *handlers) readOwnToken(r *endpoint.Request, snap *state.Snapshot, caller acl.Caller) (endpoint.Result, error) {
	if r.Secret() == "" {
		return endpoint.Result{}, acl.ErrNoToken
	}
	return h.tokenResult(r, snap, caller, caller.AccessorID)
}

// tokenResult returns a token. With ?expanded it includes the token's policies and roles.
func (h *handlers) tokenResult(r *endpoint.Request, snap *state.Snapshot, caller acl.Caller, accessor string) (endpoint.Result, error) {
	t, known := snap.ACL().Token(accessor)
	if !known || t.Expired(time.Now()) {
		return endpoint.Result{}, acl.ErrNoToken
	}
	t = redactToken(caller, t)
	if t.SecretID == acl.Hidden && accessor == caller.AccessorID { // a copy, whose secret only the request has
		t.SecretID = r.Secret()
	}
	if !r.Has("expanded") {
		return endpoint.Result{Value: t, Index: snap.TokensIndex()}, nil
	}
	expanded, err := snap.ACL().Expand(t)
	cfg := h.ACL.Config()
	expanded.AgentACLDefaultPolicy, expanded.AgentACLDownPolicy, expanded.ResolvedByAgent = cfg.DefaultPolicy, cfg.DownPolicy, h.Node
	return endpoint.Result{Value: expanded, Index: snap.TokensIndex()}, err
}

func listPolicies(_ *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	list := []acl.Policy{}
	for row := range snap.ACL().PolicyRows() {
		p := *row
		p.Rules = "" // lists omit the rules
		list = append(list, p)
	}
	return endpoint.Result{Value: list, Index: snap.PoliciesIndex()}, nil
}

func readPolicy(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return lookupByPath(r, "id", snap.ACL().Policy, snap.PoliciesIndex(), acl.ErrNoPolicy)
}

func readPolicyNamed(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return lookupByPath(r, "name", snap.ACL().PolicyNamed, snap.PoliciesIndex(), acl.ErrNoPolicy)
}

// lookupByPath returns the row that a path parameter names.
func lookupByPath[T any](r *endpoint.Request, param string, find func(string) (T, bool), index state.QueryIndex, none error) (endpoint.Result, error) {
	name, err := r.PathName(param)
	if err != nil {
		return endpoint.Result{}, err
	}
	row, known := find(name)
	if !known {
		return endpoint.Result{}, none
	}
	return endpoint.Result{Value: row, Index: index}, nil
}

func listRoles(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	list := []acl.Role{}
	for role := range snap.ACL().Roles(r.Query.Get("policy")) {
		list = append(list, role)
	}
	return endpoint.Result{Value: list, Index: snap.RolesIndex()}, nil
}

func readRole(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return lookupByPath(r, "id", snap.ACL().Role, snap.RolesIndex(), acl.ErrNoRole)
}

func readRoleNamed(r *endpoint.Request, snap *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	return lookupByPath(r, "name", snap.ACL().RoleNamed, snap.RolesIndex(), acl.ErrNoRole)
}

// listTemplates responds with a map of templates by name.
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

// previewTemplate renders a template with the variables in the body.
func previewTemplate(r *endpoint.Request, _ *state.Snapshot, _ acl.Caller) (endpoint.Result, error) {
	name, err := r.PathName("name")
	if err != nil {
		return endpoint.Result{}, err
	}
	var in acl.TemplateVariables
	if r.HasJSON() {
		if err := decodeBody(r, &in); err != nil {
			return endpoint.Result{}, err
		}
	}
	p, err := (&acl.TemplatedPolicy{TemplateName: name, TemplateVariables: &in}).Policy()
	return endpoint.Result{Value: p}, err
}
