// Package needs finds the tokens that can do nothing of what they are asked to do.
//
// A refused write has an error, but a read that ACLs have filtered just looks empty. So muster tells the user if a token
// can read none of what a file or command asks for. A token that can read a part is narrow on purpose, and lacks nothing
// in the sense of this package.
package needs

import (
	"fmt"
	"strings"

	"muster/catalog/acl"
)

// A Need is a permission without which a task achieves nothing.
type Need struct {
	resource acl.Resource
	level    acl.Level
	name     string
	prefix   bool // any one name that begins with name is enough
}

// read is the need to read a name. With an empty name, any name is enough.
func read(resource acl.Resource, name string) Need {
	return Need{resource: resource, level: acl.Read, name: name, prefix: name == ""}
}

// ForNodes returns the needs of a list of nodes, or of checks, which may be the nodes' own.
func ForNodes() []Need { return []Need{read(acl.Node, "")} }

// ForService returns the needs of a list of a service's instances or checks. An empty name stands for all services.
func ForService(name string) []Need { return []Need{read(acl.Service, name), read(acl.Node, "")} }

// ForEvents returns the needs of a list of events. An empty name stands for all events.
func ForEvents(name string) []Need { return []Need{read(acl.Event, name)} }

// ForKey returns the needs of reading a key.
func ForKey(key string) []Need { return []Need{read(acl.Key, key)} }

// ForKeysBelow returns the needs of a list of keys.
func ForKeysBelow(prefix string) []Need {
	return []Need{{resource: acl.Key, level: acl.Read, name: prefix, prefix: true}}
}

// ForLock returns the needs of registering, on a node, a service whose tag follows a lock.
func ForLock(key, node string) []Need { return []Need{read(acl.Key, key), read(acl.Session, node)} }

// ForExec returns the needs of an agent that answers `muster exec`.
func ForExec() []Need {
	return []Need{{resource: acl.Key, level: acl.Write, name: "_rexec/", prefix: true}}
}

// Missing returns a rule for each need that a token does not meet, on one line and in the syntax of a policy. It returns
// "" if the token meets them all.
func Missing(token *acl.Authorizer, wanted []Need) string {
	var rules []string
	for _, need := range wanted {
		if !need.isMetBy(token) && !need.tidied().isMetBy(token) {
			rules = append(rules, need.tidied().rule())
		}
	}
	return strings.Join(rules, " ")
}

func (n Need) isMetBy(token *acl.Authorizer) bool {
	if !n.prefix {
		return token.Decide(n.resource, n.name).Allows(n.level)
	}

	// No rule names this, so it gets what all the names below the prefix get that have no rule of their own.
	unnamed := n.name + "\x00"
	return token.Decide(n.resource, unnamed).Allows(n.level) || token.AllowsAnyBelow(n.resource, n.level, n.name)
}

// tidied returns the need for the key that a read falls back to.
func (n Need) tidied() Need {
	if n.resource == acl.Key {
		n.name = FallbackKey(n.name)
	}
	return n
}

// FallbackKey returns the key or prefix that a read tries if the given one is missing or unreadable: "a/b" for "/a//b".
// A token may have the permission for either of them.
func FallbackKey(key string) string {
	trimmed := strings.TrimLeft(key, "/")
	for strings.Contains(trimmed, "//") {
		trimmed = strings.ReplaceAll(trimmed, "//", "/")
	}

	if trimmed == "" {
		return key
	}
	return trimmed
}

func (n Need) rule() string {
	kind := n.resource.String()
	if n.prefix {
		kind += "_prefix"
	}
	return fmt.Sprintf("%s %q { policy = %q }", kind, n.name, n.level)
}
