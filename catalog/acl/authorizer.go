package acl

import (
	"cmp"
	"context"
	"strings"
)

// Authorizer decides what a token's policies allow. It is immutable.
type Authorizer struct {
	rules    [resourceCount]ruleTree
	fallback Level
}

// Compile returns an authorizer for the rules of several policies. fallback applies where no rule matches: [Deny], or
// [Write] for a default policy of allow. Among equal rules, decisions name the first.
func Compile(fallback Level, policies ...[]Rule) *Authorizer {
	var all [resourceCount][]*Rule
	for _, rules := range policies {
		for i := range rules {
			r := &rules[i]
			all[r.Resource] = append(all[r.Resource], r)
		}
	}
	a := &Authorizer{fallback: fallback}
	for r, rules := range all {
		a.rules[r] = newRuleTree(rules, Resource(r).folds())
	}
	return a
}

// Decision is an access level with its reason.
type Decision struct {
	Level Level
	Rule  *Rule // the deciding rule; nil: the default policy
}

// Allows reports whether the decision includes a level.
func (d Decision) Allows(want Level) bool { return d.Level >= want }

// String returns the reason, such as `key_prefix "app/" = read in policy "web"`.
func (d Decision) String() string {
	if d.Rule == nil {
		return "default policy = " + d.Level.String()
	}
	return d.Rule.String()
}

// Decide returns the access to one name. Resources without names take "".
func (a *Authorizer) Decide(r Resource, name string) Decision {
	exact, prefix := a.rules[r].match(name)
	return a.decision(r, cmp.Or(exact, prefix))
}

// DecideBelow returns the lowest access among all present and future names with a prefix. A recursive delete uses it,
// so that it cannot bypass a stricter rule below the prefix.
func (a *Authorizer) DecideBelow(r Resource, prefix string) Decision {
	_, covering := a.rules[r].match(prefix)
	d := a.decision(r, covering)
	for rule := range a.rules[r].below(prefix) {
		if rule.Level < d.Level {
			d = Decision{rule.Level, rule}
		}
	}
	return d
}

// AllowsAnyBelow reports whether a rule grants a level on a name with a prefix. It ignores rules for shorter prefixes.
func (a *Authorizer) AllowsAnyBelow(r Resource, want Level, prefix string) bool {
	for rule := range a.rules[r].below(prefix) {
		if rule.Level >= want {
			return true
		}
	}
	return false
}

func (a *Authorizer) decision(r Resource, rule *Rule) Decision {
	switch {
	case rule != nil:
		return Decision{rule.Level, rule}
	case r == ACL:
		return Decision{} // a default policy of allow must not let everyone create tokens
	}
	return Decision{Level: a.fallback}
}

// Caller is the identity behind a request, with its permissions.
type Caller struct {
	AccessorID string
	*Authorizer
}

// Require returns a [PermissionError] unless the caller has the access level on a name. Resources without names take
// "".
func (c Caller) Require(r Resource, want Level, name string) error {
	return c.check(c.Decide(r, name), r, want, name)
}

// RequireBelow is Require for all names with a prefix.
func (c Caller) RequireBelow(r Resource, want Level, prefix string) error {
	return c.check(c.DecideBelow(r, prefix), r, want, prefix)
}

// RequireAny is Require for at least one name.
func (c Caller) RequireAny(r Resource, want Level) error {
	if c.AllowsAnyBelow(r, want, "") {
		return nil
	}
	_, forAll := c.rules[r].match("") // applies to names that no other rule matches
	return c.check(c.decision(r, forAll), r, want, "")
}

func (c Caller) check(d Decision, r Resource, want Level, name string) error {
	if d.Allows(want) {
		return nil
	}
	return &PermissionError{AccessorID: c.AccessorID, Resource: r, Level: want, Name: name, Reason: d}
}

// Recovery returns the caller for acl.tokens.agent_recovery. An agent accepts that token for its own state, even
// without a server. The rule for nodes is for its members and its node's checks.
func Recovery(node string) Caller {
	rules := []Rule{
		{Resource: Agent, Name: node, Level: Write, Policy: "agent-recovery"},
		{Resource: Node, Prefix: true, Level: Read, Policy: "agent-recovery"},
	}
	return Caller{"agent-recovery:" + node, Compile(Deny, rules)}
}

// Presented returns a request's secret: from the token parameter, else X-Consul-Token, else Authorization. If it is
// empty, the agent's default token applies.
func Presented(parameter, header, authorization string) string {
	scheme, bearer, _ := strings.Cut(strings.TrimSpace(authorization), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		bearer = ""
	}
	return cmp.Or(strings.TrimSpace(parameter), strings.TrimSpace(header), strings.TrimSpace(bearer))
}

// secretContextKey is the context key of a secret.
type secretContextKey struct{}

// WithSecret returns a context for work on behalf of a token. An agent that forwards the work sends the secret along.
func WithSecret(ctx context.Context, secret string) context.Context {
	return context.WithValue(ctx, secretContextKey{}, secret)
}

// SecretIn returns a context's secret. Without one, the agent acts for itself and uses its own token.
func SecretIn(ctx context.Context) (secret string, known bool) {
	secret, known = ctx.Value(secretContextKey{}).(string)
	return secret, known
}
