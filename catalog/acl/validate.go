package acl

import (
	"cmp"
	"encoding/base64"
	"reflect"
	"slices"
	"strings"
	"time"
	"uuid"

	"muster/catalog/pkg/decode"
)

// MaxBody is the largest ACL request in bytes. It fits rules of the maximum size with every line break and quote
// escaped.
const MaxBody = 2*MaxRulesSize + 64<<10

// DecodeBody decodes a [Token], [Policy] or other ACL object from a request. It accepts hashes, times and indexes, because
// clients send back what they read. It rejects unknown fields, because a misspelt one could leave a token without a
// policy or a policy without limits.
func DecodeBody(body []byte, into any) error {
	what := reflect.TypeOf(into).Elem().Name()
	if len(body) > MaxBody {
		return errorf(TooLarge, "%s decoding failed: the body has %d bytes, the limit is %d", what, len(body), MaxBody)
	}
	_, isMethod := into.(*AuthMethod)
	_, isConfig := into.(*JWTConfig)
	problems := decode.Decode("", body, into, decode.Options{
		Known:        foreignField,
		StringAsList: isMethod || isConfig, // Consul decodes only the Config of a method this loosely
		Texts: map[reflect.Type]decode.TextReader{
			reflect.TypeFor[time.Time](): readTime,
			reflect.TypeFor[[]byte]():    readBytes,
		},
	})
	if len(problems) > 0 {
		return errorf(Invalid, "%s decoding failed: %s", what, problems[:min(len(problems), maxShown)].Join("; "))
	}
	return nil
}

// foreignField accepts or rejects the fields that only Consul has.
func foreignField(key decode.ForeignKey) (refusal string, known bool) {
	switch key.Path {
	case "namespace", "partition":
		if key.Empty || key.Value == "default" {
			return "", true
		}
		return "muster has none, leave it out", true
	case "authmethod", "authmethodnamespace", "legacy", "rules", "namespacerules", "tokennameformat",
		"config.oidcclientid", "config.oidcclientsecret", "config.oidcclientassertion", "config.oidcclientusepkce", "config.oidcscopes",
		"config.oidcacrvalues", "config.allowedredirecturis", "config.verboseoidclogging",
		"config.oidclogouturl", "config.oidcpostlogoutredirecturis":
		if key.Empty {
			return "", true
		}
		return "cannot be set for this object", true
	case "templatedpolicies.templateid":
		return "", true
	}

	// Consul's Go client sends every key of a method's Config, set or not, and new versions of the client add keys.
	return "", key.Empty && strings.HasPrefix(key.Path, "config.")
}

func readTime(_ string, to any, text string) error {
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return errorf(Invalid, "%.40q is not a time, write it as \"2026-01-02T15:04:05Z\"", text)
	}
	*to.(*time.Time) = at
	return nil
}

func readBytes(_ string, to any, text string) error {
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return errorf(Invalid, "is not base64")
	}
	*to.(*[]byte) = b
	return nil
}

// Limits of requests. They keep a row far below the largest snapshot record.
const (
	maxNameSize     = 128
	maxRoleNameSize = 256
	maxIdentitySize = 256
	maxDescription  = 4096
	maxGrants       = 1024 // in each list
)

func isUUID(text string) bool {
	_, err := uuid.Parse(text)
	return err == nil && len(text) == 36
}

// checkID validates the ID of a new object.
func checkID(what, id string) error {
	switch {
	case strings.HasPrefix(id, reservedIDs):
		return errorf(Invalid, "%s - UUIDs with the prefix %q are reserved", what, reservedIDs)
	case !isUUID(id):
		return errorf(Invalid, "%s - not a valid UUID", what)
	}
	return nil
}

func isWord(text string, also string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(also, r)
	})
}

func checkPolicyName(name string) error {
	switch {
	case name == "":
		return errorf(Invalid, "Invalid Policy: no Name is set")
	case len(name) > maxNameSize:
		return errorf(Invalid, "Invalid Policy: invalid Name. It has %d characters, the limit is %d", len(name), maxNameSize)
	case strings.HasPrefix(name, "/") || strings.HasPrefix(folded(name), reservedNames):
		return errorf(Invalid, "Invalid Policy: invalid Name. Names cannot be prefixed with '/' or '%s'", reservedNames)
	case strings.Count(name, "/") > 1 || !isWord(name, "-_/"):
		return errorf(Invalid, "Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed")
	}
	return nil
}

func checkRoleName(name string) error {
	switch {
	case name == "":
		return errorf(Invalid, "Invalid Role: no Name is set")
	case len(name) > maxRoleNameSize || !isWord(name, "-_"):
		return errorf(Invalid, "Invalid Role: invalid Name. Only alphanumeric characters, '-' and '_' are allowed, and at most %d of them", maxRoleNameSize)
	}
	return nil
}

func checkDescription(text string) error {
	if len(text) > maxDescription {
		return errorf(Invalid, "Description has %d bytes, the limit is %d", len(text), maxDescription)
	}
	return nil
}

// isIdentity reports whether name is valid for an identity. Consul's rule is stricter than that for services and nodes.
func isIdentity(name string) bool {
	return len(name) <= maxIdentitySize && isWord(name, "-_") && name == folded(name) && strings.Trim(name, "-_") == name
}

func checkDatacenters(what string, names []string) error {
	for _, name := range names {
		if !isWord(name, "-_") {
			return errorf(Invalid, "%s datacenter %.40q can only contain letters, digits, '-' and '_'", what, name)
		}
	}
	return nil
}

func checkLength(list string, n int) error {
	if n > maxGrants {
		return errorf(Invalid, "%s has %d entries, the limit is %d", list, n, maxGrants)
	}
	return nil
}

// check validates a request's identities and templates. owner is "token" or "role".
func (g *Grants) check(owner string, local bool) error {
	if err := cmp.Or(
		checkLength("ServiceIdentities", len(g.ServiceIdentities)),
		checkLength("NodeIdentities", len(g.NodeIdentities)),
		checkLength("TemplatedPolicies", len(g.TemplatedPolicies)),
	); err != nil {
		return err
	}
	for _, s := range g.ServiceIdentities {
		switch {
		case s.ServiceName == "":
			return errorf(Invalid, "Service identity is missing the service name field on this %s", owner)
		case local && len(s.Datacenters) > 0:
			return errorf(Invalid, "Service identity %q cannot specify a list of datacenters on a local token", s.ServiceName)
		case !isIdentity(s.ServiceName):
			return errorf(Invalid, "Service identity %.40q has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed",
				s.ServiceName)
		}
		if err := checkDatacenters("Service identity's", s.Datacenters); err != nil {
			return err
		}
	}
	for _, n := range g.NodeIdentities {
		switch {
		case n.NodeName == "":
			return errorf(Invalid, "Node identity is missing the node name field on this %s", owner)
		case n.Datacenter == "":
			return errorf(Invalid, "Node identity is missing the datacenter field on this %s", owner)
		case !isIdentity(n.NodeName):
			return errorf(Invalid, "Node identity has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed")
		}
		if err := checkDatacenters("Node identity's", []string{n.Datacenter}); err != nil {
			return err
		}
	}
	for _, p := range g.TemplatedPolicies {
		if p.TemplateName == "" {
			return errorf(Invalid, "templated policy is missing the template name field on this %s", owner)
		}
		if _, err := p.Policy(); err != nil {
			return err
		}
		if err := checkDatacenters("templated policy's", p.Datacenters); err != nil {
			return err
		}
	}
	return nil
}

// unique removes duplicates and keeps the order.
func unique[T any](list []T, same func(a, b T) bool) []T {
	var kept []T
	for _, e := range list {
		if !slices.ContainsFunc(kept, func(k T) bool { return same(k, e) }) {
			kept = append(kept, e)
		}
	}
	return kept
}

// deduplicated returns the grants without duplicates.
func (g Grants) deduplicated() Grants {
	return Grants{
		Policies: unique(g.Policies, func(a, b Link) bool { return a == b }),
		ServiceIdentities: unique(g.ServiceIdentities, func(a, b ServiceIdentity) bool {
			return a.ServiceName == b.ServiceName && slices.Equal(a.Datacenters, b.Datacenters)
		}),
		NodeIdentities: unique(g.NodeIdentities, func(a, b NodeIdentity) bool { return a == b }),
		TemplatedPolicies: unique(g.TemplatedPolicies, func(a, b TemplatedPolicy) bool {
			return a.TemplateName == b.TemplateName && a.name() == b.name() && slices.Equal(a.Datacenters, b.Datacenters)
		}),
	}
}
