package acl

import (
	"testing"
	"time"
)

func TestTexts(t *testing.T) {
	later := noon.Add(time.Hour)
	grants := Grants{
		Policies:          []Link{{id(1), "read"}, {id(2), "write"}},
		ServiceIdentities: []ServiceIdentity{{ServiceName: "web"}, {"db", []string{"dc1", "dc2"}}},
		NodeIdentities:    []NodeIdentity{{"n1", "dc1"}},
		TemplatedPolicies: []TemplatedPolicy{{TemplateName: TemplateDNS}, {TemplateService, &TemplateVariables{"api"}, []string{"dc1"}}},
	}
	token := Token{
		AccessorID: id(3), SecretID: secret(3), Description: "a\nSecretID: \x1b[31mfalse", Grants: grants, Roles: []Link{{id(4), "web"}},
		CreateTime: noon, ExpirationTime: &later, Hash: []byte{0xab, 0xc}, CreateIndex: 5, ModifyIndex: 6,
	}
	policy := Policy{ID: id(1), Name: "read", Description: "d", Rules: "acl = \"read\"\n", Datacenters: []string{"dc1", "dc2"}, Hash: []byte{1}, CreateIndex: 7, ModifyIndex: 8}
	role := Role{ID: id(4), Name: "web", Description: "d", Grants: Grants{Policies: grants.Policies[:1]}}
	for _, c := range []struct{ name, got, want string }{
		{"token", token.Text(true), `AccessorID:       10000000-0000-4000-8000-000000000003
SecretID:         20000000-0000-4000-8000-000000000003
Description:      a SecretID:  [31mfalse
Local:            false
Create Time:      2026-01-02 12:00:00 +0000 UTC
Expiration Time:  2026-01-02 13:00:00 +0000 UTC
Hash:             ab0c
Create Index:     5
Modify Index:     6
Policies:
   10000000-0000-4000-8000-000000000001 - read
   10000000-0000-4000-8000-000000000002 - write
Roles:
   10000000-0000-4000-8000-000000000004 - web
Service Identities:
   web (Datacenters: all)
   db (Datacenters: dc1, dc2)
Node Identities:
   n1 (Datacenter: dc1)
Templated Policies:
   builtin/dns
      Datacenters: all
   builtin/service
      Name: api
      Datacenters: dc1
`},
		{"bare token", Token{AccessorID: id(3), SecretID: secret(3), CreateTime: noon}.Text(false), `AccessorID:       10000000-0000-4000-8000-000000000003
SecretID:         20000000-0000-4000-8000-000000000003
Description:      
Local:            false
Create Time:      2026-01-02 12:00:00 +0000 UTC
`},
		{"policy", policy.Text(false), `ID:           10000000-0000-4000-8000-000000000001
Name:         read
Description:  d
Datacenters:  dc1, dc2
Rules:
acl = "read"
`},
		{"policy in a list", policy.Entry(true), `read:
   ID:           10000000-0000-4000-8000-000000000001
   Description:  d
   Datacenters:  dc1, dc2
   Hash:         01
   Create Index: 7
   Modify Index: 8
`},
		{"role", role.Text(false), `ID:           10000000-0000-4000-8000-000000000004
Name:         web
Description:  d
Policies:
   10000000-0000-4000-8000-000000000001 - read
`},
		{"role in a list", role.Entry(false), `web:
   ID:           10000000-0000-4000-8000-000000000004
   Description:  d
   Policies:
      10000000-0000-4000-8000-000000000001 - read
`},
	} {
		if c.got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.name, c.got, c.want)
		}
	}
}

func TestExpandedText(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "read", "acl = \"read\"\nkeyring = \"read\"\n")
	r := l.role(2, "web", Grants{Policies: []Link{p}, NodeIdentities: []NodeIdentity{{"n1", "dc1"}}})
	l.token(3, Token{Description: "d", Roles: []Link{r}, Grants: Grants{Policies: []Link{p}, TemplatedPolicies: []TemplatedPolicy{{TemplateName: "builtin/nomad-server"}}}})
	token, _ := l.Token(id(3))
	expanded, err := l.Expand(token)
	if err != nil {
		t.Fatal(err)
	}
	expanded.ResolvedByAgent, expanded.AgentACLDefaultPolicy, expanded.AgentACLDownPolicy = "s1", "deny", "extend-cache"
	const want = `AccessorID:       10000000-0000-4000-8000-000000000003
SecretID:         20000000-0000-4000-8000-000000000003
Description:      d
Local:            false
Create Time:      2026-01-02 12:00:00 +0000 UTC
Policies:
	Policy Name: read
		Rules:
			acl = "read"
			keyring = "read"
Templated Policies:
	builtin/nomad-server (Datacenters: all)
		Description: synthetic policy generated from templated policy: builtin/nomad-server
		Rules:
			acl = "write"
			agent_prefix "" {
			  policy = "read"
			}
			node_prefix "" {
			  policy = "read"
			}
			service_prefix "" {
			  policy = "write"
			}
Roles:
	Role Name: web
		ID: 10000000-0000-4000-8000-000000000002
		Description: 
		Policies:
			Policy Name: read
				Rules:
					acl = "read"
					keyring = "read"
		Node Identities:
			Name: n1 (Datacenter: dc1)
				Description: synthetic policy generated from templated policy: builtin/node
				Rules:
					node "n1" {
					  policy = "write"
					}
					service_prefix "" {
					  policy = "read"
					}
Resolved by agent "s1"
	Default Policy: deny
	Down Policy: extend-cache
`
	if got := expanded.Text(false); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
