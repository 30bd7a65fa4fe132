// Package kv serves the key/value store and sessions.
package kv

import (
	"net/http"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// Deps is what the handlers need.
type Deps struct {
	Node     string
	Sessions Sessions      // nil on client agents
	ACL      *endpoint.ACL // nil: ACLs are disabled
	Closing  <-chan struct{}
}

type handlers struct{ Deps }

// Routes returns the routes of keys and sessions.
func Routes(d Deps) []endpoint.Route {
	h := &handlers{d}
	return slices.Concat(h.kvRoutes(), h.sessionRoutes())
}

func (h *handlers) kvRoutes() []endpoint.Route {
	return []endpoint.Route{endpoint.NewRoute("/v1/kv/{key}", endpoint.ServerData,
		endpoint.Get(endpoint.PerObject, h.getKey),
		endpoint.Put(endpoint.PerObject, h.putKey),
		endpoint.Delete(endpoint.PerObject, h.deleteKey),
	)}
}

// getKey serves one key, with ?recurse all keys under a prefix, with ?keys their
// names only. What is not there is a 404 with an empty body, save the names of an empty store.
func (h *handlers) getKey(r *endpoint.Request) (endpoint.Response, error) {
	key := r.Args["key"]
	switch {
	case r.Has("keys"):
		separator := r.Query.Get("separator")
		return r.Read(orWithoutSlash(key, func(snap *state.Snapshot, key string) (endpoint.Result, error) {
			keys, mark := snap.Keys(key, separator)
			return endpoint.Result{Value: convert.NonNil(keys), Mark: mark, Missing: len(keys) == 0 && key != "" && !snap.Omitted()}, h.mayList(r, key)
		}))
	case r.Has("recurse"):
		return r.Read(orWithoutSlash(key, func(snap *state.Snapshot, key string) (endpoint.Result, error) {
			pairs, mark := snap.Pairs(key)
			return endpoint.Result{Value: convert.Each(pairs, convert.Pair), Mark: mark, Missing: len(pairs) == 0}, h.mayList(r, key)
		}))
	case key == "":
		return endpoint.Response{}, errNoKey
	}
	raw := r.Has("raw")
	a, err := r.Read(orWithoutSlash(key, func(snap *state.Snapshot, key string) (endpoint.Result, error) {
		if err := r.Check(acl.Key, acl.Read, key); err != nil { // whether or not there is such a key
			return endpoint.Result{}, err
		}
		pair, mark := snap.Pair(key)
		switch {
		case pair == nil:
			return endpoint.Result{Mark: mark, Missing: true}, nil
		case raw:
			return endpoint.Result{Raw: convert.NonNil(pair.Value), Mark: mark}, nil
		}
		return endpoint.Result{Value: []*api.Pair{convert.Pair(pair)}, Mark: mark}, nil
	}))
	if raw {
		// Whoever wrote the value must not get a script into a browser that opens it.
		a.Header = http.Header{"Content-Security-Policy": {"sandbox"}}
	}
	return a, err
}

// orWithoutSlash looks for a key, or for keys that begin with it. Consul's server redirects "/v1/kv//a" to "/v1/kv/a", and
// people write keys with a slash in front in their templates. So "/a" finds "a" if there is no "/a", or none that the caller may read.
func orWithoutSlash(key string, find func(snap *state.Snapshot, key string) (endpoint.Result, error)) endpoint.QueryFunc {
	plain := strings.TrimLeft(key, "/")
	return func(snap *state.Snapshot) (endpoint.Result, error) {
		f, err := find(snap, key)
		if err == nil && !f.Missing || plain == key || plain == "" {
			return f, err
		}
		other, err := find(snap, plain)
		other.Also = f.Mark
		return other, err
	}
}

// mayList returns why the caller may not list the keys under a prefix. Unless the agent is configured to ask for more, everybody may
// list what they may read.
func (h *handlers) mayList(r *endpoint.Request, prefix string) error {
	if r.Caller().Authorizer == nil || !h.ACL.Config().EnableKeyListPolicy {
		return nil
	}
	return r.Check(acl.Key, acl.List, prefix)
}

var errNoKey = catalog.Errorf(catalog.Invalid, "key is missing from the path")

// putKey writes a key; false means that ?cas did not match, or that somebody else holds
// the lock that ?acquire or ?release speaks of, or that it is too early for it.
func (h *handlers) putKey(r *endpoint.Request) (endpoint.Response, error) {
	key := r.Args["key"]
	if key == "" {
		return endpoint.Response{}, errNoKey
	}
	flags, err := r.Uint("flags")
	if err != nil {
		return endpoint.Response{}, err
	}
	cas, err := r.Uint("cas")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := oneOf(r, "cas", "acquire", "release"); err != nil {
		return endpoint.Response{}, err
	}
	acquire, err := session(r, "acquire")
	if err != nil {
		return endpoint.Response{}, err
	}
	release, err := session(r, "release")
	if err != nil {
		return endpoint.Response{}, err
	}
	a, err := r.ApplyAndReply(&command.SetKey{
		Key: []byte(key), Value: r.Body, Flags: flags, CAS: r.Has("cas"), Index: cas, Acquire: acquire, Release: release,
	})
	return a, endpoint.AsServerError(err)
}

// oneOf refuses more than one of some parameters.
func oneOf(r *endpoint.Request, params ...string) error {
	there := slices.DeleteFunc(slices.Clone(params), func(p string) bool { return !r.Has(p) })
	if len(there) > 1 {
		return catalog.Errorf(catalog.Invalid, "%s cannot be combined", strings.Join(there, " and "))
	}
	return nil
}

// session reads a parameter that names a session; "" when it is not there.
func session(r *endpoint.Request, param string) (string, error) {
	id := r.Query.Get(param)
	if id == "" && r.Has(param) {
		return "", catalog.Errorf(catalog.Invalid, "%s: the id of a session is missing", param)
	}
	return id, endpoint.ValidName(param, id)
}

// deleteKey removes a key, or with ?recurse all keys that begin with it.
func (h *handlers) deleteKey(r *endpoint.Request) (endpoint.Response, error) {
	key, tree := r.Args["key"], r.Has("recurse")
	if key == "" && !tree {
		return endpoint.Response{}, errNoKey
	}
	cas, err := r.Uint("cas")
	switch {
	case err != nil:
		return endpoint.Response{}, err
	case tree && r.Has("cas"):
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "recurse and cas cannot be combined")
	}
	return r.ApplyAndReply(&command.DeleteKey{Key: []byte(key), Tree: tree, CAS: r.Has("cas"), Index: cas})
}
