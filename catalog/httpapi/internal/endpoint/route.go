package endpoint

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
)

// A Handler serves one method of a route.
type Handler func(r *Request) (Response, error)

// A Method is one HTTP method of a route, with the permission that it requires.
type Method struct {
	Name       string
	Permission Permission
	Handler    Handler
}

// Get declares a GET method. It also serves HEAD.
func Get(p Permission, h Handler) Method { return Method{http.MethodGet, p, h} }

// Put declares a PUT method.
func Put(p Permission, h Handler) Method { return Method{http.MethodPut, p, h} }

// Post declares a POST method.
func Post(p Permission, h Handler) Method { return Method{http.MethodPost, p, h} }

// Delete declares a DELETE method.
func Delete(p Permission, h Handler) Method { return Method{http.MethodDelete, p, h} }

// A Route is one path of the API.
type Route struct {
	// Template is the path, and names the route in metrics and logs. "{name}" matches one segment. At the end of the
	// template it matches the rest of the path, which may be empty or contain slashes.
	Template    string
	Placement   Placement
	Methods     map[string]Method // by name
	StreamsBody bool              // the body may be large, so the handler reads it itself

	staleByDefault bool
}

// StaleByDefault returns a route that serves reads as with ?stale, unless they ask for another consistency.
func (rt Route) StaleByDefault() Route {
	rt.staleByDefault = true
	return rt
}

// withDefaults adds ?stale to a request if its route implies that. It goes into the URL, so that it also holds at an
// agent to which the request is forwarded.
func (rt *Route) withDefaults(r *http.Request) *http.Request {
	if !rt.staleByDefault {
		return r
	}

	params := r.URL.Query()
	if params.Has("stale") || params.Has("consistent") || params.Has("cached") {
		return r
	}

	r = r.Clone(r.Context())
	r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&stale", "&")
	return r
}

// NewRoute returns a route with the given methods.
func NewRoute(template string, p Placement, methods ...Method) Route {
	rt := Route{Template: template, Placement: p, Methods: make(map[string]Method, len(methods))}
	for _, m := range methods {
		rt.Methods[m.Name] = m
	}
	return rt
}

// method returns the named method, or a 405 error that lists the allowed ones.
func (rt *Route) method(name string) (Method, error) {
	if name == http.MethodHead {
		name = http.MethodGet
	}
	if m, ok := rt.Methods[name]; ok {
		return m, nil
	}
	return Method{}, &statusError{
		status: http.StatusMethodNotAllowed,
		text:   fmt.Sprintf("method %.20q is not allowed here, only %s", name, rt.Allow()),
		allow:  rt.Allow(),
	}
}

// Allow returns the value of the Allow header.
func (rt *Route) Allow() string {
	methods := slices.Collect(maps.Keys(rt.Methods))
	if _, ok := rt.Methods[http.MethodGet]; ok {
		methods = append(methods, http.MethodHead)
	}
	slices.Sort(methods)
	return strings.Join(methods, ", ")
}

// A scope says whose data a method reads or writes.
type scope int

const (
	clusterData scope = iota
	sharedState       // kept by this agent, and shared with the cluster: its members, and changes that it syncs to the catalog
	ownState          // about this agent alone
)

func (rt *Route) scopeOf(m Method) scope {
	underAgent := strings.HasPrefix(rt.Template, "/v1/agent/")
	switch {
	case rt.Placement != Local, m.Permission == OperatorWrite: // the latter acts on other agents
		return clusterData
	case !underAgent && (m.Permission.kind == perObject || m.Permission.kind == anyToken):
		return clusterData
	case underAgent && m.Name == http.MethodPut && m.Permission != AgentWrite, rt.Template == "/v1/agent/members":
		return sharedState
	}
	return ownState
}

// A Permission is what a method requires when ACLs are enabled. The zero value denies everyone, so a route without a
// declared permission is closed.
type Permission struct {
	kind     permissionKind
	resource acl.Resource
	level    acl.Level
	// object is the path parameter that names the object, or OwnNode. It is empty for resources without names.
	object string
	// openUntilBootstrap waives the rule while there are no secrets: the default policy is allow, and ACLs have not been
	// bootstrapped.
	openUntilBootstrap bool
}

type permissionKind int

const (
	undeclared permissionKind = iota
	public
	anyToken
	perObject
	byRule
)

// OwnNode stands for the node of the agent that serves the request. See Requires.
const OwnNode = "."

// Common permissions.
var (
	// Public does not look at the token.
	Public = Permission{kind: public}
	// AnyToken accepts any valid token.
	AnyToken = Permission{kind: anyToken}
	// PerObject accepts any valid token. The handler must authorize each object, with Request.Read, Request.Apply,
	// Request.Authorize or Readable.
	PerObject = Permission{kind: perObject}

	AgentRead     = Requires(acl.Agent, acl.Read, OwnNode)
	AgentWrite    = Requires(acl.Agent, acl.Write, OwnNode)
	OperatorRead  = Requires(acl.Operator, acl.Read)
	OperatorWrite = Requires(acl.Operator, acl.Write)

	// AllSecrets is for data that contains every token's secret. It requires acl:write, unless there are no secrets yet.
	AllSecrets = Permission{kind: byRule, resource: acl.ACL, level: acl.Write, openUntilBootstrap: true}
)

// Requires returns a permission on a resource. For a resource with names, param is OwnNode or the path parameter that
// names the object.
func Requires(resource acl.Resource, level acl.Level, param ...string) Permission {
	p := Permission{kind: byRule, resource: resource, level: level}
	if len(param) > 0 {
		p.object = param[0]
	}
	return p
}

// Declared reports whether the permission states a requirement. A method without one is closed to everyone.
func (p Permission) Declared() bool {
	return p.kind != undeclared && (p.kind != byRule || p.level != acl.Deny)
}

// errUndeclared indicates a bug in a route table.
var errUndeclared = catalog.Errorf(catalog.Denied, "this route declares no permission, so it is closed")

// check returns an error if the caller may not use the route.
func (p Permission) check(caller acl.Caller, args map[string]string, node string) error {
	switch {
	case !p.Declared():
		return errUndeclared
	case p.kind != byRule:
		return nil
	case p.object == "":
		return caller.Require(p.resource, p.level, "")
	case p.object == OwnNode:
		return caller.Require(p.resource, p.level, node)
	}
	return caller.Require(p.resource, p.level, args[p.object])
}

// A Router is a tree of route templates. It matches the path exactly as it was sent, because http.ServeMux would
// redirect keys that contain "//" or "..".
type Router struct {
	literal map[string]*Router
	param   *Router // matches any one segment
	name    string  // name of the parameter that param or rest matches
	exact   *Route  // the path ends here
	rest    *Route  // matches the rest of the path, even if it is empty
}

// NewRouter returns a router for the routes.
func NewRouter(routes []Route) *Router {
	root := &Router{}
	for i := range routes {
		root.add(&routes[i])
	}
	return root
}

func (n *Router) add(rt *Route) {
	segments := strings.Split(strings.TrimPrefix(rt.Template, "/"), "/")
	for i, segment := range segments {
		name, isParam := strings.CutPrefix(strings.TrimSuffix(segment, "}"), "{")
		switch {
		case isParam && i == len(segments)-1:
			n.name, n.rest = name, rt
			return
		case isParam:
			if n.param == nil {
				n.param = &Router{}
			}
			n.name, n = name, n.param
		default:
			if n.literal[segment] == nil {
				if n.literal == nil {
					n.literal = map[string]*Router{}
				}
				n.literal[segment] = &Router{}
			}
			n = n.literal[segment]
		}
	}
	n.exact = rt
}

// Match returns the route for an escaped path, or nil, and the decoded path parameters.
func (n *Router) Match(escapedPath string) (rt *Route, args map[string]string) {
	args = map[string]string{}
	return n.match(strings.TrimPrefix(escapedPath, "/"), true, args), args
}

// match matches the rest of a path. more is false once the path has ended.
func (n *Router) match(path string, more bool, args map[string]string) *Route {
	if !more {
		if n.exact == nil && n.rest != nil {
			args[n.name] = ""
			return n.rest
		}
		return n.exact
	}
	segment, tail, found := strings.Cut(path, "/")
	if child := n.literal[segment]; child != nil {
		if rt := child.match(tail, found, args); rt != nil {
			return rt
		}
	}
	if n.param != nil && segment != "" {
		if rt := n.param.match(tail, found, args); rt != nil {
			return rt.bind(n.name, segment, args)
		}
	}
	if n.rest != nil {
		return n.rest.bind(n.name, path, args)
	}
	return nil
}

// bind decodes one parameter into args. net/http has already validated the escapes.
func (rt *Route) bind(name, escaped string, args map[string]string) *Route {
	value, err := url.PathUnescape(escaped)
	if err != nil {
		return nil
	}
	args[name] = value
	return rt
}
