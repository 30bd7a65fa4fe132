package consulimport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/internal/migration/consuldata"
)

// aclPlanner plans policies, roles, auth methods, binding rules and tokens.
type aclPlanner struct {
	*Plan
	// valid holds the policies and roles that will exist in muster. Creating a row in it predicts a refusal.
	valid           acl.Tables
	policies, roles *nameBook
	methods         map[string]string // the names of Consul's auth methods that will exist in muster, by their folded form
	resolver        *acl.Resolver     // decides as muster's agent does
}

// isCopy is the reason for leaving a row alone. A write would go to the primary, and so to all datacenters.
const isCopy = "muster has a copy from the primary datacenter"

func (p *Plan) planACLs(ctx context.Context, snap *consuldata.Snapshot) error {
	count := len(snap.Policies) + len(snap.Roles) + len(snap.Tokens) + len(snap.AuthMethods) + len(snap.BindingRules)
	if count == 0 || p.opts.WithoutACLs {
		p.noteLeftOut("policies, roles and tokens", count, "-without-acls is set")
		return nil
	}
	tokens, err := client.Tokens(p.muster).List(ctx, client.Query{})
	if answer, is := errors.AsType[*client.Error](err); is && answer.Status == http.StatusUnauthorized {
		return errors.New("ACLs protect this data in Consul, and are off in muster: turn them on, or import with -without-acls")
	}
	if err == nil && slices.ContainsFunc(tokens, func(t acl.Token) bool { return t.SecretID == acl.Hidden && t.AccessorID == acl.AnonymousID }) { // copies are always hidden
		err = errors.New("the token lacks acl:write")
	}
	if err != nil {
		return fmt.Errorf("read muster's tokens (the import needs a management token of muster): %w", err)
	}
	a := &aclPlanner{Plan: p, valid: acl.New(), methods: map[string]string{}}
	if a.resolver, err = resolverOf(ctx, p.muster); err != nil {
		return fmt.Errorf("read muster's default policy: %w", err)
	}
	if err := a.planPolicies(ctx, snap.Policies); err != nil {
		return fmt.Errorf("read muster's policies: %w", err)
	}
	p.noteCase(snap)
	if err := a.planRoles(ctx, snap.Roles); err != nil {
		return fmt.Errorf("read muster's roles: %w", err)
	}
	if err := a.planLogins(ctx, snap); err != nil {
		return fmt.Errorf("read muster's auth methods: %w", err)
	}
	byAccessor, bySecret := index(tokens, func(t *acl.Token) string { return t.AccessorID }), index(tokens, func(t *acl.Token) string { return t.SecretID })
	for i := range snap.Tokens {
		t := &snap.Tokens[i]
		a.planToken(t, byAccessor[t.AccessorID], bySecret[t.SecretID])
	}
	return nil
}

func resolverOf(ctx context.Context, muster *client.Client) (*acl.Resolver, error) {
	answer, err := muster.Raw(ctx, "/v1/agent/self", nil, 1<<20)
	if err != nil {
		return nil, err
	}
	var self struct {
		Config      struct{ Datacenter string }
		DebugConfig struct{ ACLDefaultPolicy string }
	}
	err = json.Unmarshal(answer.Body, &self)
	return acl.NewResolver(self.Config.Datacenter, acl.Config{DefaultPolicy: self.DebugConfig.ACLDefaultPolicy}.Fallback()), err
}

func index[T any](rows []T, key func(*T) string) map[string]*T {
	out := make(map[string]*T, len(rows))
	for i := range rows {
		out[key(&rows[i])] = &rows[i]
	}
	return out
}

// accept records a policy or role that muster will have. Its arguments are the results of creating the row in a.valid.
func (a *aclPlanner) accept(c acl.Change, err error) error {
	if err == nil {
		a.valid, err = a.valid.Apply(1, c)
	}
	return err
}

func (a *aclPlanner) planPolicies(ctx context.Context, rows []acl.Policy) error {
	api := client.Policies(a.muster)
	have, err := api.List(ctx, client.Query{})
	if err != nil {
		return err
	}
	byID := index(have, func(p *acl.Policy) string { return p.ID })
	a.policies = newNameBook(have, rows, func(p *acl.Policy) (id, name string) { return p.ID, p.Name })
	for _, row := range rows {
		if acl.IsBuiltinPolicy(row.ID) {
			continue
		}
		want := acl.Policy{ID: row.ID, Name: row.Name, Description: row.Description, Rules: row.Rules, Datacenters: row.Datacenters}
		if why := a.policies.clash(policyKind, want.Name); why != "" && byID[want.ID] == nil {
			a.skip(policyKind, want.Name, Refused, why)
			continue
		}
		err := a.accept(a.valid.CreatePolicy(want, acl.Fresh{}))
		if is := byID[want.ID]; err != nil && is != nil && a.accept(a.valid.CreatePolicy(*is, acl.Fresh{})) == nil {
			a.skip(policyKind, want.Name, LeftOut, "muster has a corrected version")
			continue
		} else if is != nil && is.Copied {
			a.skip(policyKind, want.Name, LeftOut, isCopy)
			continue
		}
		if err != nil {
			a.skip(policyKind, want.Name, Refused, fmt.Sprintf("%v; correct it in Consul, or create it in muster with the ID %s", err, want.ID))
			continue
		}
		if byID[want.ID] == nil {
			a.Rows = append(a.Rows, addNamed(a.policies, policyKind, want.Name, api, want, func(p acl.Policy, name string) acl.Policy { p.Name = name; return p }))
			continue
		}
		is, err := api.Read(ctx, want.ID, client.Query{}) // lists omit the rules
		if err != nil {
			return err
		}
		same := is.Name == want.Name && is.Description == want.Description && is.Rules == want.Rules && slices.Equal(is.Datacenters, want.Datacenters)
		a.replace(policyKind, want.Name, same, update(api, want.ID, want))
	}
	return nil
}

func (a *aclPlanner) planRoles(ctx context.Context, rows []acl.Role) error {
	api := client.Roles(a.muster)
	have, err := api.List(ctx, client.Query{})
	if err != nil {
		return err
	}
	byID := index(have, func(r *acl.Role) string { return r.ID })
	a.roles = newNameBook(have, rows, func(r *acl.Role) (id, name string) { return r.ID, r.Name })
	for _, row := range rows {
		want, is := acl.Role{ID: row.ID, Name: row.Name, Description: row.Description, Grants: row.Grants}, byID[row.ID]
		if why := a.roles.clash(roleKind, want.Name); why != "" && is == nil {
			a.skip(roleKind, want.Name, Refused, why)
			continue
		}
		if want.Policies, err = links(row.Policies, policyKind, a.policies.consul, a.valid.Policy); err == nil {
			err = a.accept(a.valid.CreateRole(want, acl.Fresh{}))
		}
		switch {
		case is != nil && is.Copied:
			a.skip(roleKind, want.Name, LeftOut, isCopy)
		case err != nil:
			a.skip(roleKind, want.Name, Refused, err.Error())
		case is == nil:
			a.Rows = append(a.Rows, addNamed(a.roles, roleKind, want.Name, api, want, func(r acl.Role, name string) acl.Role { r.Name = name; return r }))
		default:
			same := is.Name == want.Name && is.Description == want.Description && slices.Equal(permissions(is.Grants, nil), permissions(want.Grants, nil))
			a.replace(roleKind, want.Name, same, update(api, want.ID, want))
		}
	}
	return nil
}

// links returns the links that have an effect in Consul, where a link outlives its target. It fails if a target is not
// imported. The holder could gain permissions without it, because rules can deny.
func links[T any](all []acl.Link, kind string, names map[string]string, imported func(id string) (T, bool)) ([]acl.Link, error) {
	var out []acl.Link
	for _, l := range all {
		name, exists := names[l.ID]
		if _, ok := imported(l.ID); exists && !ok {
			return nil, fmt.Errorf("its %s %q is not imported", kind, name)
		} else if exists {
			out = append(out, acl.Link{ID: l.ID})
		}
	}
	return out, nil
}

// planToken plans one token. is and twin are muster's tokens with its accessor and with its secret, or nil.
func (a *aclPlanner) planToken(row *consuldata.Token, is, twin *acl.Token) {
	api, name := client.Tokens(a.muster), strings.TrimSpace(row.AccessorID+" "+row.Description)
	if at := row.ExpirationTime; at != nil && !at.IsZero() && time.Until(*at) < acl.MinExpiration {
		a.skip(tokenKind, name, LeftOut, "it has expired, or does so within a minute")
		return
	}
	if is != nil && is.Copied {
		a.skip(tokenKind, name, LeftOut, isCopy)
		return
	}
	want, err := a.token(row)
	if err != nil {
		a.skip(tokenKind, name, Refused, err.Error())
		return
	}
	sameGrants := func(t *acl.Token) bool {
		return slices.Equal(permissions(t.Grants, t.Roles), permissions(want.Grants, want.Roles))
	}
	switch {
	case want.AccessorID == acl.AnonymousID && is != nil:
		a.planAnonymous(name, want, is, sameGrants(is))
	case twin != nil && twin != is: // both clusters were configured with this secret
		if sameGrants(twin) {
			a.skip(tokenKind, name, Same, "")
		} else {
			a.skip(tokenKind, name, Differs, fmt.Sprintf("token %s of muster has this secret, and other permissions", twin.AccessorID))
		}
	case is != nil && twin == nil:
		a.skip(tokenKind, name, Differs, "muster has it with another secret; delete that token")
	case is != nil:
		a.replace(tokenKind, name, sameGrants(is) && is.Description == want.Description, update(api, want.AccessorID, want))
	case !catalog.IsUUID(want.SecretID):
		a.skip(tokenKind, name, Refused, "its secret is no UUID; replace the token, or set the secret as acl.tokens.initial_management")
	default:
		if _, err := a.valid.CreateToken(want.WithoutLogin(), acl.Fresh{Now: time.Now()}); err != nil {
			a.skip(tokenKind, name, Refused, err.Error())
		} else {
			a.add(tokenKind, name, a.createToken(want))
		}
	}
}

// planAnonymous plans the anonymous token. An agent without a token for DNS answers with its permissions, once it has
// any. The import cannot see the tokens of all agents, so it leaves a change that could stop DNS to the operator.
func (a *aclPlanner) planAnonymous(name string, want acl.Token, is *acl.Token, same bool) {
	want.Description, want.SecretID = is.Description, ""
	write := update(client.Tokens(a.muster), want.AccessorID, want)
	const refuses = "agents without acl.tokens.dns or acl.tokens.default refuse DNS queries for the nodes and services that it may not read"
	switch open, err := a.keepsDNS(want); {
	case err != nil:
		a.skip(tokenKind, name, Refused, err.Error())
	case !open && same:
		a.skip(tokenKind, name, Same, "")
		a.Notes = append(a.Notes, "Warning: the anonymous token has permissions, so "+refuses)
	case !open:
		a.skip(tokenKind, name, Differs, "with Consul's permissions, "+refuses+
			". Give all agents a token for DNS, then set the permissions with muster acl token update -id anonymous")
	case !same && is.ModifyIndex == is.CreateIndex: // nobody has changed it
		a.add(tokenKind, name, write)
	default:
		a.replace(tokenKind, name, same, write)
	}
}

// keepsDNS reports whether DNS answers for all nodes and services with this anonymous token.
func (a *aclPlanner) keepsDNS(anonymous acl.Token) (bool, error) {
	change, err := a.valid.UpdateToken(anonymous, time.Now())
	if err != nil {
		return false, err
	}
	tables, err := a.valid.Apply(1, change)
	if err != nil {
		return false, err
	}
	who, err := a.resolver.ResolveDNS(tables, "", time.Now())
	return err == nil && who.RequireBelow(acl.Node, acl.Read, "") == nil && who.RequireBelow(acl.Service, acl.Read, "") == nil, err
}

// token converts a token, or says why muster cannot hold it.
func (a *aclPlanner) token(row *consuldata.Token) (t acl.Token, err error) {
	method := a.methods[catalog.Fold(row.AuthMethod)]
	switch {
	case row.AuthMethod != "" && method == "":
		return t, fmt.Errorf("it comes from a login with %q, which is not imported", row.AuthMethod)
	case row.Rules != "":
		return t, errors.New("it has rules of its own, as before Consul 1.4; give it a policy in Consul")
	}
	t = acl.Token{AccessorID: row.AccessorID, SecretID: row.SecretID, Description: row.Description, Grants: row.Grants, Local: row.Local, AuthMethod: method, ExpirationTime: row.ExpirationTime}
	if t.Policies, err = links(row.Policies, policyKind, a.policies.consul, a.valid.Policy); err == nil {
		t.Roles, err = links(row.Roles, roleKind, a.roles.consul, a.valid.Role)
	}
	return t, err
}

// permissions describes grants in a form that does not depend on their order, or on the names in links.
func permissions(g acl.Grants, roles []acl.Link) []string {
	var out []string
	add := func(kind, name string, datacenters ...string) {
		out = append(out, fmt.Sprintf("%s %q %q", kind, name, slices.Compact(slices.Sorted(slices.Values(datacenters)))))
	}
	for _, l := range g.Policies {
		add(policyKind, l.ID)
	}
	for _, l := range roles {
		add(roleKind, l.ID)
	}
	for _, s := range g.ServiceIdentities {
		add("service", s.ServiceName, s.Datacenters...)
	}
	for _, n := range g.NodeIdentities {
		add("node", n.NodeName, n.Datacenter)
	}
	for _, t := range g.TemplatedPolicies {
		name := ""
		if t.TemplateVariables != nil {
			name = t.TemplateVariables.Name
		}
		add(t.TemplateName, name, t.Datacenters...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func create[T any](api client.ACLRows[T], row T) writeFunc {
	return func(ctx context.Context) error {
		_, err := api.Create(ctx, row, client.Query{})
		return err
	}
}

func update[T any](api client.ACLRows[T], id string, row T) writeFunc {
	return func(ctx context.Context) error {
		_, err := api.Update(ctx, id, row, client.Query{})
		return err
	}
}
