package acl

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Config is the acl block of config files. Start from [DefaultConfig]. The tags name the keys.
type Config struct {
	// Enabled turns ACLs on. Without it tokens are ignored and every request is allowed.
	Enabled bool `key:"acl.enabled"`
	// DefaultPolicy, allow or deny, applies where no rule matches. Allow does not cover managing ACLs.
	DefaultPolicy string `key:"acl.default_policy"`
	// DownPolicy applies while no server is reachable. extend-cache and async-cache keep using the known tokens. allow
	// and deny apply to every caller.
	DownPolicy string `key:"acl.down_policy"`
	// TokenTTL is how long an agent without a server trusts its copy before DownPolicy applies. With a server it sees
	// changes immediately. PolicyTTL and RoleTTL are accepted for compatibility with Consul and have no effect.
	TokenTTL  time.Duration `key:"acl.token_ttl"`
	PolicyTTL time.Duration `key:"acl.policy_ttl"`
	RoleTTL   time.Duration `key:"acl.role_ttl"`
	// EnableKeyListPolicy makes ?recurse and ?keys require the list level on their prefix.
	EnableKeyListPolicy bool `key:"acl.enable_key_list_policy"`
	// EnableTokenPersistence saves tokens that are set over HTTP. They take precedence over Tokens.
	EnableTokenPersistence bool `key:"acl.enable_token_persistence"`
	// EnableTokenReplication makes a new secondary datacenter copy although it has an initial management token. One that
	// copies always copies tokens.
	EnableTokenReplication bool `key:"acl.enable_token_replication"`
	// ReportOnly allows everything except ACL changes, and reports what it would have denied. Consul has no such key.
	ReportOnly bool `key:"acl.report_only"`
	// PrimaryDatacenter is where a new datacenter copies tokens, policies and roles from. Empty means the local one. Later
	// the replicated state names the primary.
	PrimaryDatacenter string `key:"primary_datacenter"`
	// Tokens are the agent's own secrets. They are the only ACL settings that a reload applies.
	Tokens AgentTokens `key:"acl.tokens.*" reload:"yes"`
}

// Values of DefaultPolicy and DownPolicy.
const (
	policyAllow       = "allow"
	policyDeny        = "deny"
	policyExtendCache = "extend-cache"
	policyAsyncCache  = "async-cache"
)

// DefaultConfig returns the configuration of an agent without ACL settings.
func DefaultConfig() Config {
	const ttl = 30 * time.Second
	return Config{DefaultPolicy: policyAllow, DownPolicy: policyExtendCache, TokenTTL: ttl, PolicyTTL: ttl, RoleTTL: ttl}
}

// FormerKeys maps the top-level ACL keys of older Consul versions to their current keys. It omits acl_datacenter, which
// both names the primary datacenter and enables ACLs.
func FormerKeys() map[string]string {
	return map[string]string{
		"acl_default_policy":         "acl.default_policy",
		"acl_down_policy":            "acl.down_policy",
		"acl_ttl":                    "acl.token_ttl",
		"acl_enable_key_list_policy": "acl.enable_key_list_policy",
		"enable_acl_replication":     "acl.enable_token_replication",
		"acl_master_token":           "acl.tokens.initial_management",
		"acl_agent_token":            "acl.tokens.agent",
		"acl_token":                  "acl.tokens.default",
		"acl_agent_master_token":     "acl.tokens.agent_recovery",
		"acl_replication_token":      "acl.tokens.replication",
	}
}

// Validate returns the first error. Its text starts with the key.
func (c Config) Validate() error {
	for _, choice := range []struct {
		key, value string
		of         []string
	}{
		{"acl.default_policy", c.DefaultPolicy, []string{policyAllow, policyDeny}},
		{"acl.down_policy", c.DownPolicy, []string{policyAllow, policyDeny, policyExtendCache, policyAsyncCache}},
	} {
		if !slices.Contains(choice.of, choice.value) {
			return errorf(Invalid, "%s: is %.40q, write one of %s", choice.key, choice.value, strings.Join(choice.of, ", "))
		}
	}
	for _, ttl := range []struct {
		key   string
		value time.Duration
	}{{"acl.token_ttl", c.TokenTTL}, {"acl.policy_ttl", c.PolicyTTL}, {"acl.role_ttl", c.RoleTTL}} {
		if ttl.value < 0 {
			return errorf(Invalid, "%s: %v is negative", ttl.key, ttl.value)
		}
	}
	return c.Tokens.validate()
}

// Secondary reports whether the configuration names another datacenter as the primary one.
func (c Config) Secondary(datacenter string) bool {
	return c.PrimaryDatacenter != "" && !strings.EqualFold(c.PrimaryDatacenter, datacenter)
}

// Fallback returns the level that the default policy grants.
func (c Config) Fallback() Level {
	if c.DefaultPolicy == policyAllow {
		return Write
	}
	return Deny
}

// CutOff says how an agent authorizes after some time without a server: by its copy of the tables, or by one level for
// every caller. loaded is false if it never had a copy.
func (c Config) CutOff(since time.Duration, loaded bool) (forAll Level, byCopy bool) {
	keeps := c.DownPolicy == policyExtendCache || c.DownPolicy == policyAsyncCache
	switch {
	case loaded && (keeps || since <= c.TokenTTL):
		return Deny, true
	case keeps:
		return c.Fallback(), false
	case c.DownPolicy == policyAllow:
		return Write, false
	}
	return Deny, false
}

// Mode is how an agent enforces ACLs. The zero value is off.
type Mode struct {
	Enabled     bool
	DefaultDeny bool
	ReportOnly  bool
}

const (
	modeOff    = "off"
	modeReport = "+report"
)

// Mode returns the mode that the configuration sets.
func (c Config) Mode() Mode {
	if !c.Enabled {
		return Mode{}
	}
	return Mode{Enabled: true, DefaultDeny: c.Fallback() == Deny, ReportOnly: c.ReportOnly}
}

// String returns the text that agents exchange: off, allow, deny, allow+report or deny+report.
func (m Mode) String() string {
	if !m.Enabled {
		return modeOff
	}
	text := policyAllow
	if m.DefaultDeny {
		text = policyDeny
	}
	if m.ReportOnly {
		text += modeReport
	}
	return text
}

// ParseMode is the inverse of String. An empty text means off, and an unknown one deny.
func ParseMode(text string) Mode {
	if text == "" || text == modeOff {
		return Mode{}
	}
	policy, report := strings.CutSuffix(text, modeReport)
	return Mode{Enabled: true, DefaultDeny: policy != policyAllow, ReportOnly: report}
}

// Under returns the mode in which a client with the mode m serves the cluster's data. It refuses what either m or the
// servers' mode refuses, and nothing else. So a default policy that is only reported never becomes one that is enforced.
func (m Mode) Under(servers Mode) Mode {
	switch {
	case m.strictness() > servers.strictness():
		return m
	case m.strictness() == servers.strictness():
		servers.DefaultDeny = servers.DefaultDeny || m.DefaultDeny
	}
	return servers
}

// strictness orders the modes that are off, that report, and that refuse.
func (m Mode) strictness() int {
	switch {
	case !m.Enabled:
		return 0
	case m.ReportOnly:
		return 1
	}
	return 2
}

// Config returns the default configuration with this mode.
func (m Mode) Config() Config {
	c := DefaultConfig()
	c.Enabled, c.ReportOnly = m.Enabled, m.ReportOnly
	if m.DefaultDeny {
		c.DefaultPolicy = policyDeny
	}
	return c
}

// AgentTokens holds the secrets that an agent itself uses.
type AgentTokens struct {
	InitialManagement             Secret `key:"initial_management"`               // the leader creates this token with all permissions
	Agent                         Secret `key:"agent"`                            // for the agent's own writes; empty: Default
	Default                       Secret `key:"default"`                          // for HTTP requests without a token; empty: the anonymous token
	DNS                           Secret `key:"dns"`                              // empty: Default
	ConfigFileServiceRegistration Secret `key:"config_file_service_registration"` // for services in config files; empty: Default
	AgentRecovery                 Secret `key:"agent_recovery"`                   // see [Recovery]
	Replication                   Secret `key:"replication"`                      // for servers in secondary datacenters
}

// ForAgent returns the secret for the agent's own writes.
func (t AgentTokens) ForAgent() string { return string(cmp.Or(t.Agent, t.Default)) }

// ForDNS returns the secret for DNS queries.
func (t AgentTokens) ForDNS() string { return string(cmp.Or(t.DNS, t.Default)) }

// ForServices returns the secret for services and checks in config files that have no token of their own.
func (t AgentTokens) ForServices() string {
	return string(cmp.Or(t.ConfigFileServiceRegistration, t.Default))
}

// Set replaces one secret at run time. kind is the last element of the route agent/token/KIND, or one of Consul's older
// names for it. Set returns the name under which the secret is saved.
func (t *AgentTokens) Set(kind, secret string) (name string, err error) {
	var place *Secret
	switch kind {
	case "default", "acl_token":
		name, place = "default", &t.Default
	case "agent", "acl_agent_token":
		name, place = "agent", &t.Agent
	case "dns":
		name, place = kind, &t.DNS
	case "config_file_service_registration":
		name, place = kind, &t.ConfigFileServiceRegistration
	case "agent_recovery", "recovery", "agent_master", "master", "acl_agent_master_token":
		name, place = "agent_recovery", &t.AgentRecovery
	case "replication", "acl_replication_token":
		name, place = "replication", &t.Replication
	default:
		return "", errorf(NotFound, "Token %q is unknown", kind)
	}
	before := *t
	*place = Secret(secret)
	if err := t.validate(); err != nil {
		*t = before
		return "", err
	}
	return name, nil
}

// validate returns an error for a malformed secret. The error never contains the secret.
func (t AgentTokens) validate() error {
	for _, token := range []struct {
		key    string
		secret Secret
	}{
		{"initial_management", t.InitialManagement}, {"agent", t.Agent}, {"default", t.Default}, {"dns", t.DNS},
		{"config_file_service_registration", t.ConfigFileServiceRegistration},
		{"agent_recovery", t.AgentRecovery}, {"replication", t.Replication},
	} {
		switch {
		case strings.ContainsFunc(string(token.secret), func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }):
			return errorf(Invalid, "acl.tokens.%s: has a blank or a control character, which no request can send", token.key)
		case token.secret == Hidden:
			return errorf(Invalid, "acl.tokens.%s: is %q, which is the placeholder for a hidden secret", token.key, Hidden)
		}
	}
	if t.InitialManagement == AnonymousSecret || t.AgentRecovery == AnonymousSecret {
		return errorf(Invalid, "acl.tokens: %q is the token of everybody, so it must not be that of an operator", AnonymousSecret)
	}
	return nil
}

// Secret is a token's secret in a config file. Printing, logging or encoding it reveals only whether it is set. Convert
// it to string to use it.
type Secret string

// String returns a placeholder, or "" for no secret.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return Hidden
}

// Format implements fmt.Formatter, for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, s.String()) }

// MarshalText implements encoding.TextMarshaler, which slog and JSON use.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }
