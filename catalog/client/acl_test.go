package client

import (
	"testing"

	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi"
)

// TestACL follows a token through its life cycle, as the command line does.
func TestACL(t *testing.T) {
	set := map[string]string{}
	a := newAgent(t, func(d *httpapi.Deps) {
		d.ACL = &httpapi.ACL{
			Resolver: acl.NewResolver("dc1", acl.Deny), Config: acl.DefaultConfig,
			SetToken: func(kind, secret string) error { set[kind] = secret; return nil },
		}
	})
	ctx := t.Context()
	if _, err := a.Apply(ctx, &command.SetLevel{Level: 2}); err != nil {
		t.Fatal(err)
	}
	as := func(secret string) *Client {
		c, err := New(Config{Addr: a.Addrs()[0].String(), Token: secret})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	q := Query{}
	first, err := as("").Bootstrap(ctx, "5ec4e700-0000-4000-8000-000000000001")
	must(err)
	c := as(first.SecretID)
	policy, err := Policies(c).Create(ctx, acl.Policy{Name: "team/read", Rules: `acl = "read"`}, q)
	must(err)
	named, err := Policies(c).Named(ctx, "team/read", q)
	must(err)
	policy.Description = "changed"
	policy, err = Policies(c).Update(ctx, named.ID, policy, q)
	must(err)
	role, err := Roles(c).Create(ctx, acl.Role{Name: "r", Grants: acl.Grants{Policies: []acl.Link{{Name: "team/read"}}}}, q)
	must(err)
	token, err := Tokens(c).Create(ctx, acl.Token{Roles: []acl.Link{{ID: role.ID}}}, q)
	must(err)
	clone, err := c.CloneToken(ctx, token.AccessorID, "clone", q)
	must(err)
	own, err := as(clone.SecretID).OwnToken(ctx, q)
	must(err)
	whole, err := c.ExpandedToken(ctx, clone.AccessorID, q)
	must(err)
	if policy.Description != "changed" || own.Description != "clone" || len(whole.ExpandedPolicies) != 1 || whole.ResolvedByAgent != "n1" {
		t.Errorf("policy %+v\nown token %+v\nexpanded %+v", policy, own, whole)
	}
	must(Tokens(c).Delete(ctx, token.AccessorID, q))
	list, err := Tokens(c).List(ctx, q)
	must(err)
	if len(list) != 3 {
		t.Errorf("%d tokens", len(list))
	}
	templates, err := c.Templates(ctx, q)
	must(err)
	template, err := c.Template(ctx, acl.TemplateNode, q)
	must(err)
	preview, err := c.PreviewTemplate(ctx, acl.TemplateNode, acl.TemplateVariables{Name: "n1"}, q)
	must(err)
	if templates[acl.TemplateNode] != template || preview.Rules == "" {
		t.Errorf("template %+v, preview %+v", template, preview)
	}
	must(c.SetAgentToken(ctx, "dns", "s"))
	if set["dns"] != "s" {
		t.Errorf("tokens of the agent: %v", set)
	}
}
