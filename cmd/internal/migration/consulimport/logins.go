package consulimport

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/internal/migration/consuldata"
)

// planLogins plans auth methods and their binding rules.
func (a *aclPlanner) planLogins(ctx context.Context, snap *consuldata.Snapshot) error {
	if len(snap.AuthMethods) == 0 {
		return nil
	}
	rules, err := client.BindingRules(a.muster).List(ctx, client.Query{})
	if err != nil {
		return err
	}
	for i := range snap.AuthMethods {
		m, err := a.planMethod(ctx, &snap.AuthMethods[i])
		if err != nil {
			return err
		}
		for _, rule := range snap.BindingRules {
			if catalog.EqualFold(rule.AuthMethod, snap.AuthMethods[i].Name) {
				a.planRule(rule, m, rules)
			}
		}
	}
	return nil
}

// planMethod returns the method if muster will have it as Consul does, and otherwise nil.
func (a *aclPlanner) planMethod(ctx context.Context, row *consuldata.AuthMethod) (*acl.AuthMethod, error) {
	want, err := row.Method()
	if err == nil {
		err = want.Check()
	}
	if err != nil {
		a.skip(methodKind, row.Name, Refused, err.Error())
		return nil, nil
	}
	written := normalMethod(want)
	if cfg := want.Config; len(cfg.JWTSupportedAlgs) == 0 && cfg.OIDCDiscoveryURL == "" {
		cfg.JWTSupportedAlgs = acl.JWTAlgorithms() // Consul enforces its default only with discovery
	}
	api := client.AuthMethods(a.muster)
	switch is, err := api.Read(ctx, want.Name, client.Query{}); {
	case client.IsNotFound(err):
		a.add(methodKind, want.Name, create(api, want))
	case err != nil:
		return nil, err
	default:
		want.Name, want.MaxTokens = is.Name, is.MaxTokens
		sameEffect, sameText := sameJSON(normalMethod(is), normalMethod(want)), sameJSON(normalMethod(is), written)
		a.replace(methodKind, want.Name, sameEffect || sameText, create(api, want))
		if sameText && !sameEffect { // a tool has set up both clusters
			a.Notes = append(a.Notes, fmt.Sprintf("Warning: the auth method %s has no JWTSupportedAlgs, so muster accepts only RS256", is.Name))
		}
	}
	a.methods[catalog.Fold(want.Name)] = want.Name
	if a.Rows[len(a.Rows)-1].Outcome == Differs {
		return nil, nil
	}
	return &want, nil
}

// normalMethod returns the settings of a method that both clusters have, in one form for all ways to write them.
func normalMethod(m acl.AuthMethod) acl.AuthMethod {
	m.Name, m.MaxTokens, m.CreateIndex, m.ModifyIndex = "", 0, 0, 0
	m.TokenLocality = cmp.Or(m.TokenLocality, acl.LocalTokens)
	cfg := *cmp.Or(m.Config, new(acl.JWTConfig))
	cfg.JWKSCACert, cfg.OIDCDiscoveryCACert = strings.TrimSpace(cfg.JWKSCACert), strings.TrimSpace(cfg.OIDCDiscoveryCACert)
	cfg.JWTValidationPubKeys = slices.Clone(cfg.JWTValidationPubKeys)
	for i, key := range cfg.JWTValidationPubKeys {
		cfg.JWTValidationPubKeys[i] = strings.TrimSpace(key)
	}
	for _, set := range []*[]string{&cfg.JWTValidationPubKeys, &cfg.JWTSupportedAlgs, &cfg.BoundAudiences} {
		*set = slices.Compact(slices.Sorted(slices.Values(*set)))
	}
	m.Config = &cfg
	return m
}

// planRule plans a rule of a method, which is nil unless it is imported. With muster's own method of that name, the rule would give
// permissions to the workloads of another issuer.
func (a *aclPlanner) planRule(want acl.BindingRule, m *acl.AuthMethod, have []acl.BindingRule) {
	api, name := client.BindingRules(a.muster), fmt.Sprintf("%s of %s", want.ID, want.AuthMethod)
	if m == nil {
		a.skip(ruleKind, name, Refused, noMethod)
		return
	}
	if want.AuthMethod = m.Name; want.BindType != acl.BindTemplate {
		want.BindVars = nil
	}
	sameEffect := func(is acl.BindingRule) bool {
		is.ID, is.Description, is.CreateIndex, is.ModifyIndex = want.ID, want.Description, want.CreateIndex, want.ModifyIndex
		return sameJSON(is, want)
	}
	i := slices.IndexFunc(have, func(is acl.BindingRule) bool { return is.ID == want.ID })
	switch err := want.Check(m); {
	case err != nil:
		a.skip(ruleKind, name, Refused, err.Error())
	case i >= 0:
		a.replace(ruleKind, name, sameEffect(have[i]) && have[i].Description == want.Description, update(api, want.ID, want))
	case slices.ContainsFunc(have, sameEffect): // a tool has set up both clusters
		a.skip(ruleKind, name, Same, "")
	default:
		a.add(ruleKind, name, a.afterMethod(m.Name, create(api, want)))
	}
}

// afterMethod skips the write of a rule if muster has refused to replace its own method, for example because the issuer is down.
func (a *aclPlanner) afterMethod(method string, write writeFunc) writeFunc {
	i := slices.IndexFunc(a.Rows, func(r Row) bool { return r.Kind == methodKind && r.Name == method })
	return func(ctx context.Context) error {
		if a.Rows[i].Outcome == Refused {
			return &client.Error{Status: http.StatusBadRequest, Message: noMethod}
		}
		return write(ctx)
	}
}

const noMethod = "its auth method is not imported"

func sameJSON[T any](a, b T) bool {
	x, _ := json.Marshal(a) // these rows always encode
	y, _ := json.Marshal(b)
	return string(x) == string(y)
}

// createToken returns the write of a new token, which may come from a login.
func (a *aclPlanner) createToken(want acl.Token) writeFunc {
	if want.AuthMethod == "" {
		return create(client.Tokens(a.muster), want)
	}
	return func(ctx context.Context) error {
		_, err := a.muster.ImportLoginToken(ctx, want, client.Query{})
		return err
	}
}
