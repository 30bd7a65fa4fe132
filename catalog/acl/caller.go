package acl

import (
	"cmp"
	"strings"
)

// Caller is whoever makes a request, with what it may do.
type Caller struct {
	AccessorID string
	*Authorizer
}

// Require returns a [PermissionError] unless the caller has a level of access to a name. Resources without names take "".
func (c Caller) Require(r Resource, want Level, name string) error {
	return c.unless(c.Decide(r, name), r, want, name)
}

// RequireBelow is Require for all names that begin with a prefix.
func (c Caller) RequireBelow(r Resource, want Level, prefix string) error {
	return c.unless(c.DecideBelow(r, prefix), r, want, prefix)
}

// RequireAny is Require for at least one name.
func (c Caller) RequireAny(r Resource, want Level) error {
	root := c.rules[r]
	if root.grants(want) {
		return nil
	}
	var forAll *Rule // decides for names that no other rule matches
	if root != nil && root.text == "" {
		forAll = root.prefix
	}
	return c.unless(c.by(r, forAll), r, want, "")
}

func (c Caller) unless(d Decision, r Resource, want Level, name string) error {
	if d.Allows(want) {
		return nil
	}
	return &PermissionError{AccessorID: c.AccessorID, Resource: r, Level: want, Name: name, Reason: d}
}

// Recovery returns the caller with the token acl.tokens.agent_recovery, which an agent accepts for itself even when no server
// is there.
func Recovery(node string) Caller {
	rules := []Rule{
		{Resource: Agent, Name: node, Level: Write, Policy: "agent-recovery"},
		{Resource: Node, Prefix: true, Level: Read, Policy: "agent-recovery"},
	}
	return Caller{"agent-recovery:" + node, Compile(Deny, rules)}
}

// Presented returns the secret that a request carries: that of the parameter token, else that of the header X-Consul-Token, else
// that of Authorization. Empty: none, and the agent's default token applies.
func Presented(parameter, header, authorization string) string {
	scheme, bearer, _ := strings.Cut(strings.TrimSpace(authorization), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		bearer = ""
	}
	return cmp.Or(strings.TrimSpace(parameter), strings.TrimSpace(header), strings.TrimSpace(bearer))
}
