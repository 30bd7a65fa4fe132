package agent

import (
	"fmt"
	"strings"
	"time"

	"muster/catalog/acl"
	"muster/catalog/local"
	"muster/catalog/state"
)

// need is a permission that one of the agent's own tokens should have.
type need struct {
	resource acl.Resource
	level    acl.Level
	name     string // empty: for all names
}

var needsOfDNS = []need{{acl.Node, acl.Read, ""}, {acl.Service, acl.Read, ""}}

// stats are figures of `muster info` about the agent's own tokens, by the names that acl.tokens has for them: the accessor, what
// the token lacks, when it expires, and why it cannot be used; and the registrations that ACLs refuse. `muster doctor` judges them.
func (x *access) stats(s *state.Snapshot, node string, refused []local.Refusal) map[string]string {
	out, tables, secrets := map[string]string{}, s.ACL(), x.tokens.current()
	add := func(kind string, who acl.Caller, err error, needs ...need) {
		if err != nil {
			out[kind+"_error"] = err.Error()
			return
		}
		out[kind+"_accessor"] = who.AccessorID
		if who.AccessorID == acl.AnonymousID {
			out[kind+"_accessor"] = "anonymous"
		}
		if lacks := lacking(who, needs); lacks != "" {
			out[kind+"_lacks"] = lacks
		}
		if at := expiryOf(tables, who); !at.IsZero() {
			out[kind+"_expires"] = at.UTC().Format(time.RFC3339)
		}
	}
	who, err := x.callerOfDNS(tables, secrets.ForDNS(), downRule{byCopy: true})
	add("dns", who, err, needsOfDNS...)
	who, err = x.resolver.Resolve(tables, secrets.ForAgent(), time.Now())
	add("agent", who, err, need{acl.Node, acl.Write, node})
	for kind, secret := range map[string]acl.Secret{
		"default": secrets.Default, "config_file_service_registration": secrets.ConfigFileServiceRegistration,
	} {
		if secret != "" {
			who, err = x.resolver.Resolve(tables, string(secret), time.Now())
			add(kind, who, err)
		}
	}
	for _, r := range refused {
		what := "the node or its checks"
		if r.ServiceID != "" {
			what = "service " + r.ServiceID
		}
		out["refused "+what] = r.Reason
	}
	return out
}

// lacking lists the permissions that a caller does not have.
func lacking(who acl.Caller, needs []need) string {
	var out []string
	for _, n := range needs {
		switch {
		case n.name == "" && who.RequireBelow(n.resource, n.level, "") != nil:
			out = append(out, fmt.Sprintf("%v:%v on all names", n.resource, n.level))
		case n.name != "" && who.Require(n.resource, n.level, n.name) != nil:
			out = append(out, fmt.Sprintf("%v:%v on %q", n.resource, n.level, n.name))
		}
	}
	return strings.Join(out, ", ")
}
