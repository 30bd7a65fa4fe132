// Package acl decides who may do what. It holds rules, Consul-compatible tokens, policies and roles, and the decision
// for one token and one name. It does no I/O, and takes the time as an argument.
package acl

import (
	"fmt"
	"strings"
)

// Resource is a kind of object that rules grant access to.
type Resource uint8

// Rules for ACL, Keyring and Operator have no label. The label of an Agent or Session rule is a node name.
const (
	ACL Resource = iota
	Agent
	Event
	Key
	Keyring
	Node
	Operator
	Query
	Service
	Session

	resourceCount
)

var resourceNames = [resourceCount]string{
	"acl", "agent", "event", "key", "keyring", "node", "operator", "query", "service", "session",
}

// String returns the name of the resource in rules.
func (r Resource) String() string { return resourceNames[r] }

// Named reports whether rules for the resource have a label.
func (r Resource) Named() bool { return r != ACL && r != Keyring && r != Operator }

// folds reports whether the resource's names ignore ASCII case. The catalog finds "db" under "DB", so a deny rule must
// cover both.
func (r Resource) folds() bool { return r.Named() && r != Key && r != Event }

// Level is how much access a rule grants. Each level includes the lower ones.
type Level uint8

// The zero value denies, so that a forgotten field grants nothing.
const (
	Deny Level = iota
	Read
	List // only for keys
	Write
)

var levelNames = [...]string{"deny", "read", "list", "write"}

// String returns the level's name in rules.
func (l Level) String() string { return levelNames[l] }

func parseLevel(text string) (Level, bool) {
	for l, name := range levelNames {
		if strings.EqualFold(text, name) {
			return Level(l), true
		}
	}
	return Deny, false
}

// overrides reports whether a rule with level l wins over one with level m and the same label.
func (l Level) overrides(m Level) bool { return m != Deny && (l == Deny || l > m) }

// Rule grants or denies access to one name, or to all names with a prefix.
type Rule struct {
	Resource Resource
	Name     string // the label as written; empty for resources without names
	Prefix   bool   // Name is a prefix
	Level    Level
	Policy   string // name of the policy that has the rule
}

// String returns the rule with its policy, such as `key_prefix "app/" = read in policy "web"`.
func (r *Rule) String() string {
	text := fmt.Sprintf("%s = %s", r.label(), r.Level)
	if r.Policy != "" {
		text += fmt.Sprintf(" in policy %q", r.Policy)
	}
	return text
}

// label returns the rule's resource and name.
func (r *Rule) label() string {
	switch {
	case !r.Resource.Named():
		return r.Resource.String()
	case r.Prefix:
		return fmt.Sprintf("%s_prefix %q", r.Resource, r.Name)
	}
	return fmt.Sprintf("%s %q", r.Resource, r.Name)
}
