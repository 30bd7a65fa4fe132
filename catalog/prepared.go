package catalog

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog/acl"
)

// PreparedQuery is a stored service lookup with its conditions.
type PreparedQuery struct {
	ID      string // UUID, chosen by the sender
	Name    string `json:",omitempty"` // unique, ignoring case; empty: found only by ID
	Session string `json:",omitempty"` // the query is deleted when this session ends; empty: never
	// Token is the secret of the token that the query runs with. If it is empty, the query runs with the caller's
	// token.
	Token string `json:",omitempty"`
	// TokenHash replaces Token on client agents.
	TokenHash *acl.SecretHash `json:",omitempty"`
	// Template makes the query match every name that starts with Name. If it is nil, only Name matches.
	Template    *QueryTemplate `json:",omitempty"`
	Service     ServiceQuery
	TTL         string `json:",omitempty"` // of DNS answers, such as "10s"; empty: the agent's setting
	CreateIndex uint64
	ModifyIndex uint64
	// RemoveEmptyTags is the template's setting of a query that is no template. It has no effect, but clients compare
	// what they read with what they sent. Only servers hold it.
	RemoveEmptyTags bool `json:",omitempty"`

	pattern *Pattern // the template's; nil if there is none or this release cannot compile it
}

// QueryTemplate says how a queried name fills in the query.
type QueryTemplate struct {
	// Regexp is an RE2 pattern that is matched against the whole name. ${match(N)} expands to its groups.
	Regexp          string `json:",omitempty"`
	RemoveEmptyTags bool   `json:",omitempty"` // drop tags that expand to nothing
}

// ServiceQuery selects and orders instances. In a template, every string may contain ${name.full}, ${name.prefix},
// ${name.suffix}, ${match(N)} and ${agent.segment}.
type ServiceQuery struct {
	Service string
	// Near sorts the result by distance from a node. "_agent" is the node of the queried agent, and "_ip" is the node
	// with the client's address. Empty means random order.
	Near           string            `json:",omitempty"`
	OnlyPassing    bool              `json:",omitempty"` // exclude instances in warning
	IgnoreCheckIDs []string          `json:",omitempty"` // checks to ignore
	Tags           []string          `json:",omitempty"` // required tags; a leading "!" excludes a tag
	NodeMeta       map[string]string `json:",omitempty"` // required node meta
	ServiceMeta    map[string]string `json:",omitempty"` // required instance meta
	Failover       QueryFailover     `json:",omitzero"`
}

// QueryFailover says where to look if the local datacenter has no healthy instance: the nearest datacenters and then
// the listed ones, each once, or else the targets.
type QueryFailover struct {
	NearestN    int           `json:",omitempty"`
	Datacenters []string      `json:",omitempty"`
	Targets     []QueryTarget `json:",omitempty"` // excludes the other two fields
}

// QueryTarget is a service in a datacenter. Empty fields mean the query's service and the local datacenter.
type QueryTarget struct {
	Datacenter string `json:",omitempty"`
	Service    string `json:",omitempty"`
}

// Limits of prepared queries.
const (
	MaxPreparedQueries = 8192
	maxQueryParts      = 64  // entries in any list or map
	maxQueryText       = 512 // bytes in any string
)

// Validate returns an Invalid error that names the field if the query is malformed.
func (q *PreparedQuery) Validate() error {
	if err := q.ValidateFields(); err != nil {
		return err
	}
	if q.Template != nil {
		if _, err := CompilePattern("Template.Regexp", q.Template.Regexp); err != nil {
			return err
		}
	}
	return nil
}

// ValidateFields is Validate without compiling the regular expression. Its result is the same in every release, so the
// state can use it.
func (q *PreparedQuery) ValidateFields() error {
	s := &q.Service
	switch {
	case !IsUUID(q.ID):
		return Errorf(Invalid, "ID: %.40q is not a UUID", q.ID)
	case IsUUID(q.Name):
		return Errorf(Invalid, "Name: %q has the form of an id", q.Name)
	case q.Token == acl.Hidden:
		return Errorf(Invalid, "Token: %s is the placeholder for a hidden token; send the token itself", acl.Hidden)
	case len(q.Token) > maxQueryText: // the error must not contain the token
		return Errorf(Invalid, "Token: has %d bytes, the limit is %d", len(q.Token), maxQueryText)
	case s.Service == "":
		return Errorf(Invalid, "Service.Service: is missing")
	case s.Failover.NearestN < 0 || s.Failover.NearestN > maxQueryParts:
		return Errorf(Invalid, "Service.Failover.NearestN: %d is outside 0..%d", s.Failover.NearestN, maxQueryParts)
	case len(s.Failover.Targets) > 0 && (s.Failover.NearestN > 0 || len(s.Failover.Datacenters) > 0):
		return Errorf(Invalid, "Service.Failover.Targets: excludes NearestN and Datacenters")
	}
	if _, err := q.ttl(); err != nil {
		return err
	}
	return q.checkTexts()
}

func (q *PreparedQuery) checkTexts() error {
	s := &q.Service
	for _, list := range []struct {
		field string
		n     int
	}{
		{"Tags", len(s.Tags)}, {"IgnoreCheckIDs", len(s.IgnoreCheckIDs)}, {"NodeMeta", len(s.NodeMeta)}, {"ServiceMeta", len(s.ServiceMeta)},
		{"Failover.Datacenters", len(s.Failover.Datacenters)}, {"Failover.Targets", len(s.Failover.Targets)},
	} {
		if list.n > maxQueryParts {
			return Errorf(Invalid, "Service.%s: has %d parts, the limit is %d", list.field, list.n, maxQueryParts)
		}
	}
	texts := []string{q.Name, q.Session}
	if q.Template != nil {
		texts = append(texts, q.Template.Regexp)
	}
	for _, m := range []map[string]string{s.NodeMeta, s.ServiceMeta} {
		texts = slices.AppendSeq(texts, maps.Keys(m))
	}
	slices.Sort(texts) // every server must report the same error
	for _, text := range texts {
		if err := ValidText(text); err != nil {
			return err
		}
	}
	return s.mapStrings(func(text string) (string, error) {
		if err := ValidText(text); err != nil {
			return "", err
		}
		if q.Template == nil {
			return text, nil
		}
		return interpolate(text, func(string, int) string { return "" })
	}, new(ServiceQuery))
}

// ValidText returns an Invalid error if a free-form text is too long or has a control character.
func ValidText(text string) error {
	switch {
	case len(text) > maxQueryText:
		return Errorf(Invalid, "%.40q... has %d bytes, the limit is %d", text, len(text), maxQueryText)
	case HasControl(text):
		return Errorf(Invalid, "%.40q has a control character", text)
	}
	return nil
}

// Captured returns the hash of the query's token, or nil if it has none. Servers and clients both look the token up by
// it.
func (q *PreparedQuery) Captured() *acl.SecretHash {
	if q.Token == "" {
		return q.TokenHash
	}
	hash := acl.HashSecret(q.Token)
	return &hash
}

// Redact returns the query without its secret, as client agents receive it.
func (q PreparedQuery) Redact() PreparedQuery {
	q.Token, q.TokenHash = "", q.Captured()
	q.RemoveEmptyTags = false // older clients would drop it, and their digests would differ
	return q
}

// DNSTTL returns the TTL of DNS answers. ok is false if the query sets none.
func (q *PreparedQuery) DNSTTL() (ttl time.Duration, ok bool) {
	ttl, err := q.ttl()
	return ttl, q.TTL != "" && err == nil
}

func (q *PreparedQuery) ttl() (time.Duration, error) {
	if q.TTL == "" {
		return 0, nil
	}
	ttl, err := time.ParseDuration(q.TTL)
	if err != nil || ttl < 0 || ttl > maxDNSTTL {
		return 0, Errorf(Invalid, "DNS.TTL: %.40q is not a TTL such as \"10s\"", q.TTL)
	}
	return ttl, nil
}

// IsUUID reports whether text has the form of a UUID.
func IsUUID(text string) bool {
	if len(text) != 36 {
		return false
	}
	for i := range len(text) {
		c := text[i]
		switch dash := i == 8 || i == 13 || i == 18 || i == 23; {
		case dash != (c == '-'):
			return false
		case !dash && !strings.ContainsRune("0123456789abcdefABCDEF", rune(c)):
			return false
		}
	}
	return true
}

// Compile prepares the template's regular expression for [PreparedQuery.Render]. Call it before the query is shared.
// A pattern that only another release accepts never matches.
func (q *PreparedQuery) Compile() {
	if q.Template != nil && validPattern(q.Template.Regexp) == nil {
		q.pattern = NewPattern(q.Template.Regexp)
	}
}

// Render expands a template's variables for a name. It returns any other query unchanged.
func (q *PreparedQuery) Render(name string) *PreparedQuery {
	if q.Template == nil {
		return q
	}
	var groups []string
	if q.pattern != nil {
		groups = q.pattern.Regexp().FindStringSubmatch(name)
	}
	prefix := min(len(q.Name), len(name))
	value := func(variable string, n int) string {
		switch variable {
		case "name.full":
			return name
		case "name.prefix":
			return q.Name
		case "name.suffix":
			return name[prefix:]
		case "match":
			if n < len(groups) {
				return groups[n]
			}
		}
		return "" // also for agent.segment: the only segment has no name
	}
	out := *q
	// Validation has already rejected strings that cannot be expanded.
	_ = q.Service.mapStrings(func(text string) (string, error) { return interpolate(text, value) }, &out.Service)
	if q.Template.RemoveEmptyTags {
		out.Service.Tags = slices.DeleteFunc(out.Service.Tags, func(tag string) bool { return tag == "" || tag == "!" })
	}
	return &out
}

// mapStrings copies the query to into, and passes every string that may hold variables through by.
func (s *ServiceQuery) mapStrings(by func(string) (string, error), into *ServiceQuery) error {
	out := *s
	out.IgnoreCheckIDs, out.Tags = slices.Clone(s.IgnoreCheckIDs), slices.Clone(s.Tags)
	out.Failover.Datacenters, out.Failover.Targets = slices.Clone(s.Failover.Datacenters), slices.Clone(s.Failover.Targets)
	out.NodeMeta, out.ServiceMeta = maps.Clone(s.NodeMeta), maps.Clone(s.ServiceMeta)
	texts := []*string{&out.Service, &out.Near}
	for _, list := range [][]string{out.IgnoreCheckIDs, out.Tags, out.Failover.Datacenters} {
		for i := range list {
			texts = append(texts, &list[i])
		}
	}
	for i := range out.Failover.Targets {
		texts = append(texts, &out.Failover.Targets[i].Datacenter, &out.Failover.Targets[i].Service)
	}
	for _, text := range texts {
		var err error
		if *text, err = by(*text); err != nil {
			return err
		}
	}
	for _, m := range []map[string]string{out.NodeMeta, out.ServiceMeta} {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			text, err := by(m[key])
			if err != nil {
				return err
			}
			m[key] = text
		}
	}
	*into = out
	return nil
}

// interpolate expands each ${...} in text by calling value with the variable and, for match, the group. "$${" is a
// literal "${". Its errors are Invalid.
func interpolate(text string, value func(variable string, group int) string) (string, error) {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, "${")
		if !found {
			out.WriteString(text)
			return out.String(), nil
		}
		if escaped, is := strings.CutSuffix(before, "$"); is {
			out.WriteString(escaped + "${")
			text = after
			continue
		}
		name, rest, closed := strings.Cut(after, "}")
		name = strings.TrimSpace(name)
		if !closed {
			return "", Errorf(Invalid, "%.80q: a ${ is not closed", text)
		}
		variable, group, ok := variableOf(name)
		if !ok {
			return "", Errorf(Invalid, "${%.40s}: is not one of ${name.full}, ${name.prefix}, ${name.suffix}, ${match(N)}, ${agent.segment}", name)
		}
		out.WriteString(before)
		out.WriteString(value(variable, group))
		text = rest
	}
}

func variableOf(name string) (variable string, group int, ok bool) {
	switch name {
	case "name.full", "name.prefix", "name.suffix", "agent.segment":
		return name, 0, true
	}
	number, is := strings.CutPrefix(name, "match(")
	number, closed := strings.CutSuffix(number, ")")
	group, err := strconv.Atoi(strings.TrimSpace(number))
	return "match", group, is && closed && err == nil && group >= 0
}
