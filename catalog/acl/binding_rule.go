package acl

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// BindingRule says what a login gets if its claims match. Its JSON form is both Consul's API and the stored format.
type BindingRule struct {
	ID          string
	Description string
	AuthMethod  string
	Selector    string // an expression over [Claims]; empty: every login matches
	BindType    BindType
	BindName    string    // may contain ${value.NAME}
	BindVars    *BindVars `json:",omitempty"` // only for BindTemplate
	CreateIndex uint64
	ModifyIndex uint64
}

// BindVars are the values for a template. They may contain ${value.NAME}.
type BindVars struct{ Name string }

// BindType says what a binding rule grants.
type BindType string

// The bind types.
const (
	BindService  BindType = "service"
	BindNode     BindType = "node"
	BindRole     BindType = "role"
	BindPolicy   BindType = "policy"
	BindTemplate BindType = "templated-policy"
)

// Claims are the mapped claims of a verified JWT, by variable name. A missing claim has no entry.
type Claims struct {
	Value map[string]string   `bexpr:"value"`
	List  map[string][]string `bexpr:"list"`
}

// SampleClaims returns claims that have every variable of the method.
func (c *JWTConfig) SampleClaims() Claims {
	sample := Claims{Value: map[string]string{}, List: map[string][]string{}}
	for name := range maps.Values(c.ClaimMappings) {
		sample.Value[name] = "sample"
	}
	for name := range maps.Values(c.ListClaimMappings) {
		sample.List[name] = []string{"sample"}
	}
	return sample
}

// Check validates a request for a rule of a method, except for the syntax of its selector.
func (r *BindingRule) Check(m *AuthMethod) error {
	if err := checkID("Invalid Binding Rule: ID", r.ID); err != nil {
		return err
	}
	switch {
	case r.BindName == "":
		return errorf(Invalid, "Invalid Binding Rule: no BindName is set")
	case r.BindType != BindTemplate && r.BindVars != nil:
		return errorf(Invalid, "Invalid Binding Rule: BindVars needs the BindType %q", BindTemplate)
	case len(r.Selector) > maxSelector:
		return errorf(Invalid, "Invalid Binding Rule: Selector has %d bytes, the limit is %d", len(r.Selector), maxSelector)
	}
	if err := r.grant(new(Token), New(), m.Config, m.Config.SampleClaims(), "dc"); err != nil {
		return errorf(Invalid, "Invalid Binding Rule: %v", err)
	}
	return checkDescription(r.Description)
}

const maxSelector = 16 << 10

// grant adds what the rule binds to a token. A role or policy that does not exist is skipped.
func (r *BindingRule) grant(to *Token, t Tables, cfg *JWTConfig, claims Claims, datacenter string) error {
	text := r.BindName
	if r.BindType == BindTemplate {
		if text = ""; r.BindVars != nil {
			text = r.BindVars.Name
		}
	}
	name, err := cfg.expand(text, claims)
	if err != nil {
		return err
	}
	valid := isIdentity(name)
	switch r.BindType {
	case BindService:
		to.ServiceIdentities = append(to.ServiceIdentities, ServiceIdentity{ServiceName: name})
	case BindNode:
		to.NodeIdentities = append(to.NodeIdentities, NodeIdentity{NodeName: name, Datacenter: datacenter})
	case BindRole:
		valid = checkRoleName(name) == nil
		if role, known := t.RoleNamed(name); known {
			to.Roles = append(to.Roles, Link{ID: role.ID})
		}
	case BindPolicy:
		policy, known := t.PolicyNamed(name)
		if valid = known || checkPolicyName(name) == nil; known {
			to.Policies = append(to.Policies, Link{ID: policy.ID})
		}
	case BindTemplate:
		p := TemplatedPolicy{TemplateName: r.BindName}
		if name != "" {
			p.TemplateVariables = &TemplateVariables{name}
		}
		if _, err := p.Policy(); err != nil {
			return err
		}
		valid, to.TemplatedPolicies = valid || name == "", append(to.TemplatedPolicies, p)
	default:
		return errorf(Invalid, "unknown BindType %.40q; use service, node, role, policy or templated-policy", r.BindType)
	}
	if !valid {
		return errorf(Invalid, "%.80q gives %.80q, which is no valid name for the BindType %s", text, name, r.BindType)
	}
	return nil
}

var bindVariable = regexp.MustCompile(`\$\{[^}]*\}`)

// expand replaces each ${value.NAME} by its claim in lower case, or by nothing if the claim is missing. Only ASCII letters
// are folded, because the Kelvin sign would become the k of another workload's name.
func (c *JWTConfig) expand(text string, claims Claims) (expanded string, err error) {
	mapped := slices.Collect(maps.Values(c.ClaimMappings))
	expanded = bindVariable.ReplaceAllStringFunc(text, func(variable string) string {
		name, isValue := strings.CutPrefix(strings.TrimSpace(variable[2:len(variable)-1]), "value.")
		if !isValue || !slices.Contains(mapped, name) {
			err = errorf(Invalid, "%.80s is not one of the method's ClaimMappings", variable)
		}
		return folded(claims.Value[name])
	})
	return expanded, err
}

// Text formats a binding rule for the command line.
func (r BindingRule) Text(meta bool) string {
	p := printer{width: 14}
	p.field("ID", r.ID)
	r.describe(&p, meta)
	return p.text.String()
}

// Entry formats a binding rule for a list.
func (r BindingRule) Entry(meta bool) string {
	p := printer{width: 14}
	p.begin(r.ID)
	r.describe(&p, meta)
	return p.text.String()
}

func (r BindingRule) describe(p *printer, meta bool) {
	p.field("AuthMethod", r.AuthMethod)
	p.field("Description", r.Description)
	p.field("BindType", r.BindType)
	p.field("BindName", r.BindName)
	if r.BindVars != nil {
		p.field("BindVars", "name="+r.BindVars.Name)
	}
	p.field("Selector", r.Selector)
	p.meta(meta, nil, r.CreateIndex, r.ModifyIndex)
}
