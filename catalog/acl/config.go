package acl

import (
	"slices"
	"strings"
	"time"
)

// Config is the acl table of config files. Start from [DefaultConfig]. The tags name the keys.
type Config struct {
	// Enabled turns ACLs on. Without it tokens are ignored, and everybody may do everything.
	Enabled bool `key:"acl.enabled"`
	// DefaultPolicy applies where no rule does: allow or deny. Allow does not include tokens and policies themselves.
	DefaultPolicy string `key:"acl.default_policy"`
	// DownPolicy applies when no server can tell what has become of the tokens. The values extend-cache and async-cache keep
	// what is known, allow and deny do the same for everybody.
	DownPolicy string `key:"acl.down_policy"`
	// TokenTTL is how long an agent without a server relies on what it knows before DownPolicy applies. With a server it learns of
	// changes at once. PolicyTTL and RoleTTL are accepted for Consul's sake and do nothing.
	TokenTTL  time.Duration `key:"acl.token_ttl"`
	PolicyTTL time.Duration `key:"acl.policy_ttl"`
	RoleTTL   time.Duration `key:"acl.role_ttl"`
	// EnableKeyListPolicy makes ?recurse and ?keys need the level list for the prefix that they ask for.
	EnableKeyListPolicy bool `key:"acl.enable_key_list_policy"`
	// EnableTokenPersistence saves tokens that are set over HTTP. They take precedence over Tokens.
	EnableTokenPersistence bool `key:"acl.enable_token_persistence"`
	// EnableTokenReplication copies tokens to secondary datacenters, not only policies and roles.
	EnableTokenReplication bool `key:"acl.enable_token_replication"`
	// ReportOnly lets everybody do everything but change ACLs, and reports what would be refused. Not Consul's.
	ReportOnly bool `key:"acl.report_only"`
	// PrimaryDatacenter is where Consul keeps tokens. muster does not replicate them, so it only restricts the bootstrap
	// in other datacenters. Empty: this one.
	PrimaryDatacenter string `key:"primary_datacenter"`
	// Tokens are the secrets that the agent itself uses. A reload applies them, and nothing else here.
	Tokens AgentTokens `key:"acl.tokens.*" reload:"yes"`
}

// Values of DefaultPolicy and DownPolicy.
const (
	policyAllow       = "allow"
	policyDeny        = "deny"
	policyExtendCache = "extend-cache"
	policyAsyncCache  = "async-cache"
)

// DefaultConfig returns the configuration of an agent whose files say nothing about ACLs.
func DefaultConfig() Config {
	const ttl = 30 * time.Second
	return Config{DefaultPolicy: policyAllow, DownPolicy: policyExtendCache, TokenTTL: ttl, PolicyTTL: ttl, RoleTTL: ttl}
}

// FormerKeys returns where values belong that older versions of Consul have outside of the acl table. The key acl_datacenter is not
// among them: it names the primary datacenter, and turns ACLs on.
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

// Validate returns the first thing that is wrong. The text begins with the key.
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

// CutOff says how an agent decides that has not heard of a server for some time: by its copy of the tables, or by one level for
// everybody. Loaded is false if it never had a copy.
func (c Config) CutOff(since time.Duration, loaded bool) (everybody Level, byCopy bool) {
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
