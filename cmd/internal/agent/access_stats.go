package agent

import (
	"fmt"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/local"
)

// need is a permission that one of the agent's own tokens should have.
type need struct {
	resource acl.Resource
	level    acl.Level
	name     string // empty: all names
}

var needsOfDNS = []need{{acl.Node, acl.Read, ""}, {acl.Service, acl.Read, ""}}

// Stats describes the agent's own tokens for `muster info`, under their names in acl.tokens: accessor, missing
// permissions, expiry and errors. It also lists the registrations that ACLs refuse. `muster doctor` evaluates the
// result.
func (x *access) stats(s *catalog.Snapshot, node string, refused []local.Refusal) map[string]string {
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

// missingPermissions lists the needs that a caller does not meet.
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
