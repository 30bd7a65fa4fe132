package acl

import (
	"slices"
	"strings"
)

// Policy is a named set of rules.
type Policy struct {
	ID          string
	Name        string
	Description string
	Rules       string   `json:",omitempty"` // HCL or JSON; lists omit it
	Datacenters []string `json:",omitempty"` // where it applies; empty: everywhere
	Hash        []byte
	CreateIndex uint64
	ModifyIndex uint64
	// Copied is as in [Token]. PrimaryName is the name of the original, if an own row has that name here.
	Copied      bool   `json:",omitempty"`
	PrimaryName string `json:",omitempty"`

	rules []Rule
	err   error // set if this release cannot parse the rules
}

// Role is a named set of grants that tokens share.
type Role struct {
	ID          string
	Name        string
	Description string
	Grants
	Hash        []byte
	CreateIndex uint64
	ModifyIndex uint64
	// Copied is as in [Token]. PrimaryName is the name of the original, if an own row has that name here.
	Copied      bool   `json:",omitempty"`
	PrimaryName string `json:",omitempty"`
}

// Grants holds the permissions of a token or role.
type Grants struct {
	Policies          []Link            `json:",omitempty"`
	ServiceIdentities []ServiceIdentity `json:",omitempty"`
	NodeIdentities    []NodeIdentity    `json:",omitempty"`
	TemplatedPolicies []TemplatedPolicy `json:",omitempty"`
}

// Link refers to a policy or role. Requests may give only the name. Rows store only the ID, because names change.
type Link struct {
	ID   string `json:",omitempty"`
	Name string `json:",omitempty"`
}

// ServiceIdentity lets a service register itself and find others. It is short for the template builtin/service.
type ServiceIdentity struct {
	ServiceName string
	Datacenters []string `json:",omitempty"` // empty: all
}

// NodeIdentity lets an agent register its node. It is short for the template builtin/node.
type NodeIdentity struct {
	NodeName   string
	Datacenter string
}

// TemplatedPolicy is a built-in template with values for its variables.
type TemplatedPolicy struct {
	TemplateName      string
	TemplateVariables *TemplateVariables `json:",omitempty"`
	Datacenters       []string           `json:",omitempty"` // empty: all
}

// TemplateVariables are the values for a template.
type TemplateVariables struct {
	Name string `json:"name,omitempty"` // lower case, unlike all other keys
}

// compile parses the rules and labels them with name. It never fails, because a policy that this release cannot parse
// must still be stored, as it is on other servers.
func (p *Policy) compile(name string) {
	p.rules, p.err = ParseRules(p.Rules)
	for i := range p.rules {
		p.rules[i].Policy = name
	}
}

func (p *Policy) contentHash() []byte {
	return hashOf(&Policy{Name: p.Name, Description: p.Description, Rules: p.Rules, Datacenters: p.Datacenters})
}

func (r *Role) contentHash() []byte {
	return hashOf(&Role{Name: r.Name, Description: r.Description, Grants: r.Grants})
}

// templates returns all templated policies, with identities converted to their templates.
func (g *Grants) templates() []TemplatedPolicy {
	all := slices.Clone(g.TemplatedPolicies)
	for _, s := range g.ServiceIdentities {
		all = append(all, s.template())
	}
	for _, n := range g.NodeIdentities {
		all = append(all, n.template())
	}
	return all
}

func (s ServiceIdentity) template() TemplatedPolicy {
	return TemplatedPolicy{TemplateService, &TemplateVariables{s.ServiceName}, s.Datacenters}
}

func (n NodeIdentity) template() TemplatedPolicy {
	return TemplatedPolicy{TemplateNode, &TemplateVariables{n.NodeName}, []string{n.Datacenter}}
}

// appliesIn reports whether a list of datacenters includes one. An empty list includes all.
func appliesIn(datacenters []string, datacenter string) bool {
	return len(datacenters) == 0 || slices.ContainsFunc(datacenters, func(dc string) bool { return strings.EqualFold(dc, datacenter) })
}

// IDs of the built-in objects, which cannot be deleted.
const (
	AnonymousID        = "00000000-0000-0000-0000-000000000002" // a token
	GlobalManagementID = "00000000-0000-0000-0000-000000000001" // a policy
	GlobalReadOnlyID   = "00000000-0000-0000-0000-000000000002" // a policy

	reservedIDs   = "00000000-0000-0000-0000-0000000000"
	reservedNames = "builtin/"
)

// AnonymousSecret is the secret of the anonymous token.
const AnonymousSecret = "anonymous"

// builtinPolicies returns new rows for the built-in policies. They can be renamed, but their rules are fixed.
func builtinPolicies() []*Policy {
	return []*Policy{
		{ID: GlobalManagementID, Name: "global-management", Description: "Everything, including tokens and policies.", Rules: everything("write")},
		{ID: GlobalReadOnlyID, Name: reservedNames + "global-read-only", Description: "Reads everything, changes nothing.", Rules: everything("read")},
	}
}

// everything returns rules that grant one level on all resources.
func everything(level string) string {
	var text strings.Builder
	for r := range resourceCount {
		if r.Named() {
			text.WriteString(r.String() + "_prefix \"\" {\n  policy = \"" + level + "\"\n}\n")
		} else {
			text.WriteString(r.String() + " = \"" + level + "\"\n")
		}
	}
	return text.String()
}

func builtinRules(id string) (rules string, builtin bool) {
	for _, p := range builtinPolicies() {
		if p.ID == id {
			return p.Rules, true
		}
	}
	return "", false
}

func anonymousToken() *Token {
	return &Token{AccessorID: AnonymousID, SecretID: AnonymousSecret, Description: "Anonymous Token"}
}
