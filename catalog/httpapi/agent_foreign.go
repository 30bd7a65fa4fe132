package httpapi

import (
	"net"
	"strings"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

// foreignServiceKeys are keys of registrations, folded, that name a part of Consul's catalog that muster
// does not have. To ignore them would register something in another place than was asked, so they are refused with a value.
var foreignServiceKeys = map[string]bool{"namespace": true, "partition": true, "peername": true}

const foreignServiceText = "belongs to Consul's enterprise features, which muster does not have"

// foreignCheckKeys are keys that make a check one of a kind that muster has not got, by their folded name.
var foreignCheckKeys = map[string]*catalog.ForeignCheck{
	"dockercontainerid": {Type: "docker", Why: "muster runs no checks in containers"},
	"h2ping":            {Type: "h2ping", Why: "muster has no h2ping checks: use http with http2, or grpc"},
}

// foreignChecks collects checks that this agent cannot run from the keys that a decoder does not know. They are by where
// they stand: "" or "check" or "checks[1]".
type foreignChecks map[string]*catalog.ForeignCheck

// key judges the keys of a registration with this agent.
func (f foreignChecks) key(key decode.ForeignKey) (refusal string, known bool) {
	parent, name := "", key.Path
	if i := strings.LastIndexByte(key.Path, '.'); i >= 0 {
		parent, name = key.Path[:i], key.Path[i+1:]
	}
	if kind := foreignCheckKeys[name]; kind != nil && (parent == "" || parent == "check" || parent == "checks") {
		if !key.Idle {
			at, _, _ := strings.Cut(key.Text, ".")
			if parent == "" {
				at = ""
			}
			f[at] = kind
		}
		return "", true
	}
	if parent != "" {
		return "", false
	}
	return judge(foreignServiceKeys, name, key.Idle, foreignServiceText)
}

// mark gives a check what was found out about it. Programs are registered with what Consul would run; such a check
// is critical here, and its output says why.
func (f foreignChecks) mark(at string, c *catalog.CheckDefinition) {
	c.Foreign = f[at]
	if c.TCP != "" {
		if _, _, err := net.SplitHostPort(c.TCP); err != nil {
			c.Foreign = &catalog.ForeignCheck{Type: "tcp", Why: "tcp names no port: " + c.TCP}
		}
	}
}

func judge(keys map[string]bool, name string, idle bool, refusal string) (string, bool) {
	if !keys[name] || idle {
		return "", keys[name]
	}
	return refusal, true
}
