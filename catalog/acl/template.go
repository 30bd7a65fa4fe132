package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"
)

// Names of templates that the code refers to.
const (
	TemplateService = "builtin/service"
	TemplateNode    = "builtin/node"
	TemplateDNS     = "builtin/dns"
)

// Template is a built-in policy with a variable, for common kinds of tokens.
type Template struct {
	TemplateName string
	Schema       string // JSON schema of the variables; empty: there are none
	Template     string // rules
	Description  string
}

const (
	templateVariable = "{{.Name}}"
	templateSchema   = `{"type": "object", "properties": {"name": {"type": "string", "minLength": 1}}, "required": ["name"]}`
	readCatalog      = "node_prefix \"\" {\n  policy = \"read\"\n}\nservice_prefix \"\" {\n  policy = \"read\"\n}\n"
)

var templates = []Template{
	{"builtin/api-gateway", templateSchema, "service \"{{.Name}}\" {\n  policy = \"write\"\n}\n" + readCatalog,
		"For an API gateway: it registers itself and finds services."},
	{TemplateDNS, "", readCatalog + "query_prefix \"\" {\n  policy = \"read\"\n}\n", "For DNS: answers contain all nodes, services and prepared queries."},
	{TemplateNode, templateSchema, "node \"{{.Name}}\" {\n  policy = \"write\"\n}\nservice_prefix \"\" {\n  policy = \"read\"\n}\n",
		"For an agent: it registers its node and finds services."},
	{"builtin/nomad-client", "",
		"agent_prefix \"\" {\n  policy = \"read\"\n}\nkey_prefix \"\" {\n  policy = \"read\"\n}\nnode_prefix \"\" {\n  policy = \"read\"\n}\n" +
			"service_prefix \"\" {\n  policy = \"write\"\n}\n",
		"For a Nomad client: it registers the services of its jobs, and its templates read keys."},
	{"builtin/nomad-server", "",
		"acl = \"write\"\nagent_prefix \"\" {\n  policy = \"read\"\n}\nnode_prefix \"\" {\n  policy = \"read\"\n}\n" +
			"service_prefix \"\" {\n  policy = \"write\"\n}\n",
		"For a Nomad server: it registers itself, finds others and makes tokens for jobs."},
	{TemplateService, templateSchema,
		"service \"{{.Name}}\" {\n  policy = \"write\"\n}\nservice \"{{.Name}}-sidecar-proxy\" {\n  policy = \"write\"\n}\n" + readCatalog,
		"For a service: it registers itself and finds others."},
}

// Templates returns the built-in templates, sorted by name.
func Templates() []Template { return append([]Template(nil), templates...) }

// TemplateNamed returns a built-in template.
func TemplateNamed(name string) (Template, bool) {
	for _, t := range templates {
		if t.TemplateName == name {
			return t, true
		}
	}
	return Template{}, false
}

// name returns the value of the template's variable.
func (p *TemplatedPolicy) name() string {
	if p.TemplateVariables == nil {
		return ""
	}
	return p.TemplateVariables.Name
}

// Policy renders the template with its variables. The result is not stored in any table.
func (p *TemplatedPolicy) Policy() (Policy, error) {
	t, known := TemplateNamed(p.TemplateName)
	if !known {
		return Policy{}, errorf(Invalid, "no such ACL templated policy with Name %q", p.TemplateName)
	}
	name := p.name()
	switch {
	case t.Schema == "":
		name = ""
	case name == "":
		return Policy{}, errorf(Invalid, "validation error for templated policy %q: name is required", p.TemplateName)
	case strings.ContainsAny(name, `"\$`) || strings.ContainsFunc(name, unicode.IsControl):
		return Policy{}, errorf(Invalid, "validation error for templated policy %q: name %.40q has a character that rules cannot carry",
			p.TemplateName, name)
	}
	rules := strings.ReplaceAll(t.Template, templateVariable, name)
	sum := sha256.Sum256([]byte(rules))
	id := hex.EncodeToString(sum[:16])
	made := Policy{
		ID: id, Name: "synthetic-policy-" + id, Rules: rules, Datacenters: p.Datacenters,
		Description: fmt.Sprintf("synthetic policy generated from templated policy: %s", p.TemplateName),
	}
	made.Hash = made.contentHash()
	made.compile(p.String())
	return made, nil
}

// String names the template and its variable, for a decision's reason.
func (p *TemplatedPolicy) String() string {
	if name := p.name(); name != "" {
		return p.TemplateName + " for " + name
	}
	return p.TemplateName
}
