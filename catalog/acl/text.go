package acl

import (
	"fmt"
	"strings"
	"time"
	"unicode"
)

// Scripts parse the output of the functions in this file: awk '/SecretID/{print $2}'. So names and spacing match
// Consul's, and no value may start a new line.

// Text formats a token for the command line. meta adds its hash and indexes.
func (t Token) Text(meta bool) string {
	p := printer{width: 18}
	t.describe(&p, meta)
	p.links("Policies", t.Policies)
	p.links("Roles", t.Roles)
	p.identities(&t.Grants)
	return p.text.String()
}

func (t Token) describe(p *printer, meta bool) {
	p.field("AccessorID", t.AccessorID)
	p.field("SecretID", t.SecretID)
	p.field("Description", t.Description)
	p.field("Local", t.Local)
	p.optional("Auth Method", t.AuthMethod)
	p.optional("Workload", t.Workload)
	p.field("Create Time", t.CreateTime)
	if t.ExpirationTime != nil {
		p.field("Expiration Time", *t.ExpirationTime)
	}
	p.copied(t.Copied)
	p.meta(meta, t.Hash, t.CreateIndex, t.ModifyIndex)
}

// Text formats a policy for the command line.
func (p Policy) Text(meta bool) string {
	out := printer{width: 14}
	out.field("ID", p.ID)
	out.field("Name", p.Name)
	p.describe(&out, meta)
	out.line("Rules:")
	return out.text.String() + strings.Map(multiLine, p.Rules)
}

// Entry formats a policy for a list.
func (p Policy) Entry(meta bool) string {
	out := printer{width: 14}
	out.begin(p.Name)
	out.field("ID", p.ID)
	p.describe(&out, meta)
	return out.text.String()
}

func (p Policy) describe(out *printer, meta bool) {
	out.field("Description", p.Description)
	out.field("Datacenters", strings.Join(p.Datacenters, ", "))
	out.copied(p.Copied)
	out.meta(meta, p.Hash, p.CreateIndex, p.ModifyIndex)
}

// Text formats a role for the command line.
func (r Role) Text(meta bool) string {
	p := printer{width: 14}
	p.field("ID", r.ID)
	p.field("Name", r.Name)
	r.describe(&p, meta)
	return p.text.String()
}

// Entry formats a role for a list.
func (r Role) Entry(meta bool) string {
	p := printer{width: 14}
	p.begin(r.Name)
	p.field("ID", r.ID)
	r.describe(&p, meta)
	return p.text.String()
}

func (r Role) describe(p *printer, meta bool) {
	p.field("Description", r.Description)
	p.copied(r.Copied)
	p.meta(meta, r.Hash, r.CreateIndex, r.ModifyIndex)
	p.links("Policies", r.Policies)
	p.identities(&r.Grants)
}

// printer writes fields in two columns, and lists below them.
type printer struct {
	text   strings.Builder
	indent string
	width  int // of the first column
}

func (p *printer) line(format string, args ...any) {
	p.text.WriteString(p.indent + strings.Map(singleLine, fmt.Sprintf(format, args...)) + "\n")
}

// begin starts an entry of a list.
func (p *printer) begin(name string) {
	p.line("%s:", name)
	p.indent = "   "
}

func (p *printer) field(name string, value any) {
	if at, ok := value.(time.Time); ok {
		value = at.Round(0) // strip the monotonic clock reading
	}
	p.line("%-*s%v", p.width, name+":", value)
}

// optional writes a field unless it is empty.
func (p *printer) optional(name, value string) {
	if value != "" {
		p.field(name, value)
	}
}

func (p *printer) copied(is bool) {
	if is {
		p.field("Copied", true)
	}
}

func (p *printer) meta(show bool, hash []byte, created, modified uint64) {
	if show {
		p.optional("Hash", fmt.Sprintf("%x", hash))
		p.field("Create Index", created)
		p.field("Modify Index", modified)
	}
}

func (p *printer) links(title string, links []Link) {
	for i, link := range links {
		if i == 0 {
			p.line("%s:", title)
		}
		p.line("   %s - %s", link.ID, link.Name)
	}
}

func (p *printer) identities(g *Grants) {
	for i, s := range g.ServiceIdentities {
		if i == 0 {
			p.line("Service Identities:")
		}
		p.line("   %s (Datacenters: %s)", s.ServiceName, orAll(s.Datacenters))
	}
	for i, n := range g.NodeIdentities {
		if i == 0 {
			p.line("Node Identities:")
		}
		p.line("   %s (Datacenter: %s)", n.NodeName, n.Datacenter)
	}
	for i, t := range g.TemplatedPolicies {
		if i == 0 {
			p.line("Templated Policies:")
		}
		p.line("   %s", t.TemplateName)
		if name := t.name(); name != "" {
			p.line("      Name: %s", name)
		}
		p.line("      Datacenters: %s", orAll(t.Datacenters))
	}
}

func orAll(datacenters []string) string {
	if len(datacenters) == 0 {
		return "all"
	}
	return strings.Join(datacenters, ", ")
}

// singleLine replaces characters that could break the line or control a terminal.
func singleLine(r rune) rune {
	if r != '\t' && !unicode.IsPrint(r) {
		return ' '
	}
	return r
}

// multiLine is singleLine, but keeps line breaks.
func multiLine(r rune) rune {
	if r == '\n' {
		return r
	}
	return singleLine(r)
}

// Text formats a token with the rules of all its policies, for -expanded.
func (t ExpandedToken) Text(meta bool) string {
	p := printer{width: 18}
	t.Token.describe(&p, meta)
	policies := map[string]Policy{}
	for _, policy := range t.ExpandedPolicies {
		policies[policy.ID] = policy
	}
	p.expand(&t.Grants, policies)
	for i, role := range t.ExpandedRoles {
		if i == 0 {
			p.line("Roles:")
		}
		p.nested(func() {
			p.line("Role Name: %s", role.Name)
			p.nested(func() {
				p.line("ID: %s", role.ID)
				p.line("Description: %s", role.Description)
				p.expand(&role.Grants, policies)
			})
		})
	}
	p.line("Resolved by agent %q", t.ResolvedByAgent)
	p.nested(func() {
		p.line("Default Policy: %s", t.AgentACLDefaultPolicy)
		p.line("Down Policy: %s", t.AgentACLDownPolicy)
	})
	return p.text.String()
}

// nested indents what a function writes.
func (p *printer) nested(write func()) {
	before := p.indent
	p.indent += "\t"
	write()
	p.indent = before
}

// expand writes all grants of a token or role with their rules.
func (p *printer) expand(g *Grants, policies map[string]Policy) {
	p.section("Policies", len(g.Policies), func(i int) (string, Policy) {
		return "Policy Name: " + g.Policies[i].Name, policies[g.Policies[i].ID]
	})
	p.section("Service Identities", len(g.ServiceIdentities), func(i int) (string, Policy) {
		s := g.ServiceIdentities[i]
		return "Name: " + s.ServiceName + " (Datacenters: " + orAll(s.Datacenters) + ")", rendered(s.template())
	})
	p.section("Node Identities", len(g.NodeIdentities), func(i int) (string, Policy) {
		n := g.NodeIdentities[i]
		return "Name: " + n.NodeName + " (Datacenter: " + n.Datacenter + ")", rendered(n.template())
	})
	p.section("Templated Policies", len(g.TemplatedPolicies), func(i int) (string, Policy) {
		t := g.TemplatedPolicies[i]
		return t.String() + " (Datacenters: " + orAll(t.Datacenters) + ")", rendered(t)
	})
}

// rendered returns a template's policy. It is empty for a template that this release does not know.
func rendered(t TemplatedPolicy) Policy {
	policy, _ := t.Policy()
	return policy
}

// section writes a list of policies with their rules.
func (p *printer) section(title string, n int, entry func(i int) (string, Policy)) {
	for i := range n {
		if i == 0 {
			p.line("%s:", title)
		}
		name, policy := entry(i)
		p.nested(func() {
			p.line("%s", name)
			p.nested(func() {
				if policy.Description != "" {
					p.line("Description: %s", policy.Description)
				}
				p.line("Rules:")
				p.nested(func() {
					for rule := range strings.Lines(strings.TrimSpace(policy.Rules)) {
						p.line("%s", strings.TrimRight(rule, "\r\n"))
					}
				})
			})
		})
	}
}
