package acl

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
)

// AuthMethod says whose JWTs may log in. Its JSON form is both Consul's API and the stored format.
type AuthMethod struct {
	Name        string
	Type        string
	DisplayName string        `json:",omitempty"`
	Description string        `json:",omitempty"`
	MaxTokenTTL time.Duration `json:",omitempty"` // the lifetime of its tokens; 0: they never expire
	// MaxTokens is how many tokens of the method may exist. One workload gets a quarter. 0: DefaultMaxTokens.
	MaxTokens     int        `json:",omitempty"`
	TokenLocality string     `json:",omitempty"` // empty, LocalTokens or GlobalTokens
	Config        *JWTConfig `json:",omitempty"` // lists omit it
	CreateIndex   uint64
	ModifyIndex   uint64
}

// Values of an auth method's fields.
const (
	TypeJWT          = "jwt"
	LocalTokens      = "local"
	GlobalTokens     = "global"
	DefaultMaxTokens = 40_000
)

// JWTConfig says how a JWT is checked, and which of its claims the binding rules see.
type JWTConfig struct {
	// Exactly one of JWKSURL, OIDCDiscoveryURL and JWTValidationPubKeys is set. A CA, in PEM, replaces the system's roots.
	JWKSURL              string   `json:",omitempty"`
	JWKSCACert           string   `json:",omitempty"`
	OIDCDiscoveryURL     string   `json:",omitempty"`
	OIDCDiscoveryCACert  string   `json:",omitempty"`
	JWTValidationPubKeys []string `json:",omitempty"`

	JWTSupportedAlgs []string `json:",omitempty"` // empty: RS256
	BoundIssuer      string   `json:",omitempty"`
	BoundAudiences   []string `json:",omitempty"`

	// The mappings lead from a claim to the name of a variable. A claim that starts with "/" is a JSON pointer.
	ClaimMappings     map[string]string `json:",omitempty"`
	ListClaimMappings map[string]string `json:",omitempty"`

	// For the leeways, 0 means the default, and a negative value means none.
	ClockSkewLeeway  time.Duration `json:",omitempty"`
	ExpirationLeeway time.Duration `json:",omitempty"` // the lifetime of a JWT without exp
	NotBeforeLeeway  time.Duration `json:",omitempty"` // the lifetime of a JWT that has only exp
}

// JWTAlgorithms returns the signature algorithms that a method may list. All use public keys.
func JWTAlgorithms() []string {
	return []string{"RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "EdDSA"}
}

// methodJSON has MaxTokenTTL as text, as Consul's clients expect.
type methodJSON struct {
	*methodFields
	MaxTokenTTL string `json:",omitempty"`
}

type methodFields AuthMethod

// MarshalJSON implements json.Marshaler.
func (m AuthMethod) MarshalJSON() ([]byte, error) {
	out := methodJSON{methodFields: (*methodFields)(&m)}
	if m.MaxTokenTTL != 0 {
		out.MaxTokenTTL = m.MaxTokenTTL.String()
	}
	return json.Marshal(out)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (m *AuthMethod) UnmarshalJSON(data []byte) error {
	in := methodJSON{methodFields: (*methodFields)(m)}
	err := json.Unmarshal(data, &in)
	if err == nil && in.MaxTokenTTL != "" {
		m.MaxTokenTTL, err = time.ParseDuration(in.MaxTokenTTL)
	}
	return err
}

// StoredMethod is the row of an auth method.
type StoredMethod struct {
	Method AuthMethod
	// Keys is the JWK set that was last fetched from the issuer. It is replicated, so that every leader can verify JWTs
	// while the issuer is down. It is empty if the method lists its keys.
	Keys string `json:",omitempty"`
}

// DecodeMethod is [DecodeBody] for an auth method. It refuses another type by name, and not by the keys of its Config.
func DecodeMethod(body []byte) (m AuthMethod, err error) {
	var head struct{ Type string }
	if len(body) <= MaxBody && json.Unmarshal(body, &head) == nil && head.Type != "" && head.Type != TypeJWT {
		return m, errMethodType(head.Type)
	}
	err = DecodeBody(body, &m)
	return m, err
}

func errMethodType(name string) error {
	hint := ""
	if name == "kubernetes" {
		hint = "; it also verifies the tokens of Kubernetes service accounts"
	}
	return errorf(Invalid, "Invalid Auth Method: muster has no Type %.40q, only %q%s", name, TypeJWT, hint)
}

// Check validates a request, except for the contents of its keys and certificates.
func (m *AuthMethod) Check() error {
	switch {
	case m.Name == "":
		return errorf(Invalid, "Invalid Auth Method: no Name is set")
	case len(m.Name) > maxNameSize || !isWord(m.Name, "-_"):
		return errorf(Invalid, "Invalid Auth Method: invalid Name. Only alphanumeric characters, '-' and '_' are allowed, and at most %d of them", maxNameSize)
	case m.Type != TypeJWT:
		return errMethodType(m.Type)
	case m.MaxTokenTTL != 0 && m.MaxTokenTTL < MinExpiration:
		return errorf(Invalid, "Invalid Auth Method: MaxTokenTTL %s cannot be less than %s", m.MaxTokenTTL, MinExpiration)
	case m.MaxTokens < 0:
		return errorf(Invalid, "Invalid Auth Method: MaxTokens is negative")
	case m.TokenLocality != "" && m.TokenLocality != LocalTokens && m.TokenLocality != GlobalTokens:
		return errorf(Invalid, "Invalid Auth Method: TokenLocality should be one of 'local' or 'global'")
	case m.Config == nil:
		return errorf(Invalid, "Invalid Auth Method: no Config is set")
	}
	if problem := m.Config.problem(); problem != "" {
		return errorf(Invalid, "Invalid Auth Method: %s", problem)
	}
	return cmp.Or(checkDescription(m.Description), checkDescription(m.DisplayName))
}

// problem returns what is wrong with the settings, or "".
func (c *JWTConfig) problem() string {
	sources := slices.DeleteFunc([]int{len(c.JWKSURL), len(c.OIDCDiscoveryURL), len(c.JWTValidationPubKeys)}, func(n int) bool { return n == 0 })
	switch at, err := url.Parse(c.KeyURL()); {
	case len(sources) != 1:
		return "exactly one of JWKSURL, OIDCDiscoveryURL and JWTValidationPubKeys must be set"
	case c.JWKSCACert != "" && c.JWKSURL == "":
		return "JWKSCACert needs JWKSURL"
	case c.OIDCDiscoveryCACert != "" && c.OIDCDiscoveryURL == "":
		return "OIDCDiscoveryCACert needs OIDCDiscoveryURL"
	case c.KeyURL() != "" && (err != nil || at.Host == "" || at.Scheme != "http" && at.Scheme != "https"):
		return "the URL of the keys must start with https:// or http://"
	case slices.ContainsFunc(c.JWTSupportedAlgs, func(alg string) bool { return !slices.Contains(JWTAlgorithms(), alg) }):
		return "JWTSupportedAlgs may only list " + strings.Join(JWTAlgorithms(), ", ")
	}
	for _, mappings := range []map[string]string{c.ClaimMappings, c.ListClaimMappings} {
		if names := slices.Sorted(maps.Values(mappings)); len(slices.Compact(names)) != len(mappings) {
			return "two claims are mapped to the same name"
		}
	}
	return ""
}

// KeyURL returns where the keys are fetched or discovered, or "" if the method lists them.
func (c *JWTConfig) KeyURL() string { return cmp.Or(c.JWKSURL, c.OIDCDiscoveryURL) }

// Text formats an auth method for the command line.
func (m AuthMethod) Text(meta bool) string {
	p := printer{width: 15}
	p.field("Name", m.Name)
	m.describe(&p, meta)
	config, _ := json.MarshalIndent(m.Config, "", "  ") // it always encodes
	p.line("Config:")
	return p.text.String() + strings.Map(multiLine, string(config))
}

// Entry formats an auth method for a list.
func (m AuthMethod) Entry(meta bool) string {
	p := printer{width: 15}
	p.begin(m.Name)
	m.describe(&p, meta)
	return p.text.String()
}

func (m AuthMethod) describe(p *printer, meta bool) {
	p.field("Type", m.Type)
	p.optional("DisplayName", m.DisplayName)
	p.field("Description", m.Description)
	if m.MaxTokenTTL != 0 {
		p.field("MaxTokenTTL", m.MaxTokenTTL)
	}
	if m.MaxTokens != 0 {
		p.field("MaxTokens", m.MaxTokens)
	}
	p.optional("TokenLocality", m.TokenLocality)
	p.meta(meta, nil, m.CreateIndex, m.ModifyIndex)
}
