package watch

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Plan says what to watch. Each field after Type applies only to the types that its comment names.
type Plan struct {
	Type        string   // see Types
	Key         string   // key
	Prefix      string   // keyprefix; "/": all keys
	Service     string   // service; checks: the checks of its instances
	Tags        []string // service: instances that have all these tags
	PassingOnly bool     // service: only instances whose checks all pass
	State       string   // checks: passing, warning, critical; empty: any
	Name        string   // event; empty: all events
	Filter      string   // nodes, services, service, checks: a ?filter expression
	Stale       bool     // any server may answer from its own state; not for events
	Datacenter  string   // empty: the agent's own; not for events
	// Fresh skips the events that were fired before the watch first ran.
	Fresh bool
}

// Types returns the types of watches.
func Types() []string {
	return []string{"checks", "event", "key", "keyprefix", "nodes", "service", "services"}
}

// Repeatable reports whether a failed handler may get the same data again. That is safe for the state of the catalog. But
// a key or an event may be an order, such as a deployment, which an unrelated reload must not repeat.
func (p *Plan) Repeatable() bool {
	return slices.Contains([]string{"checks", "nodes", "service", "services"}, p.Type)
}

// Problem is an error in one field of a plan. Field is the name of Consul's parameter.
type Problem struct{ Field, Message string }

// Validate returns the problems of a plan.
func (p *Plan) Validate() []Problem {
	var out []Problem
	if !slices.Contains(Types(), p.Type) {
		message := fmt.Sprintf("%q is not one of %s", p.Type, strings.Join(Types(), ", "))
		if p.Type == "" {
			message = "is missing"
		}
		return append(out, Problem{"type", message})
	}
	for _, f := range []struct {
		name     string
		set      bool
		needs    bool // required by those types
		belongTo string
	}{
		{"key", p.Key != "", true, "key"},
		{"prefix", p.Prefix != "", true, "keyprefix"},
		{"service", p.Service != "", p.Type == "service", "service checks"},
		{"tag", len(p.Tags) > 0, false, "service"},
		{"passingonly", p.PassingOnly, false, "service"},
		{"state", p.State != "", false, "checks"},
		{"name", p.Name != "", false, "event"},
		{"filter", p.Filter != "", false, "nodes services service checks"},
		{"stale", p.Stale, false, "key keyprefix nodes services service checks"},
		{"datacenter", p.Datacenter != "", false, "key keyprefix nodes services service checks"},
	} {
		mine := slices.Contains(strings.Fields(f.belongTo), p.Type)
		switch {
		case mine && f.needs && !f.set:
			out = append(out, Problem{f.name, "is missing"})
		case f.set && !mine:
			out = append(out, Problem{f.name, fmt.Sprintf("means nothing to a watch of type %s", p.Type)})
		}
	}
	if p.State != "" && p.Service != "" && p.Type == "checks" {
		out = append(out, Problem{"state", "and service cannot be combined"})
	}
	if !slices.Contains([]string{"", "any", "passing", "warning", "critical"}, p.State) {
		out = append(out, Problem{"state", fmt.Sprintf("%q is not one of any, passing, warning, critical", p.State)})
	}
	return out
}

// Request is the read that a plan makes. Name or Key, if set, is appended to Path.
type Request struct {
	Path, Name, Key string
	Query           url.Values
}

// Request returns the read of a valid plan.
func (p *Plan) Request() Request {
	q := url.Values{}
	for name, value := range map[string]string{"dc": p.Datacenter, "filter": p.Filter} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if p.Stale {
		q.Set("stale", "")
	}
	switch p.Type {
	case "key":
		return Request{Path: "/v1/kv/", Key: p.Key, Query: q}
	case "keyprefix":
		q.Set("recurse", "")
		if p.Prefix == "/" { // a prefix is required, so this is the only way to name all keys
			return Request{Path: "/v1/kv/", Query: q}
		}
		return Request{Path: "/v1/kv/", Key: p.Prefix, Query: q}
	case "service":
		if len(p.Tags) > 0 {
			q["tag"] = p.Tags
		}
		if p.PassingOnly {
			q.Set("passing", "")
		}
		return Request{Path: "/v1/health/service/", Name: p.Service, Query: q}
	case "checks":
		if p.Service != "" {
			return Request{Path: "/v1/health/checks/", Name: p.Service, Query: q}
		}
		state := p.State
		if state == "" {
			state = "any"
		}
		return Request{Path: "/v1/health/state/", Name: state, Query: q}
	case "event":
		if p.Name != "" {
			q.Set("name", p.Name)
		}
		return Request{Path: "/v1/event/list", Query: q}
	default:
		return Request{Path: "/v1/catalog/" + p.Type, Query: q}
	}
}

// payload converts a response body into the handler's input, in Consul's format: a key is a single object, and a nil
// body is null.
func (p *Plan) payload(body []byte) (json.RawMessage, error) {
	if body == nil {
		return json.RawMessage("null"), nil
	}
	if !json.Valid(body) {
		return nil, fmt.Errorf("watch: the answer is not JSON: %.40q", body)
	}
	if p.Type != "key" {
		return body, nil
	}
	var rows []json.RawMessage
	if err := json.Unmarshal(body, &rows); err != nil || len(rows) != 1 {
		return nil, fmt.Errorf("watch: the answer is not one key: %.40q", body)
	}
	return rows[0], nil
}
