package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

func (s *Server) kvRoutes() []route {
	return []route{{template: "/v1/kv/{key}", place: ofServers, methods: map[string]method{
		http.MethodGet:    {perObject, s.getKey},
		http.MethodPut:    {perObject, s.putKey},
		http.MethodDelete: {perObject, s.deleteKey},
	}}}
}

func shapePair(p *catalog.Pair) *api.Pair {
	out := &api.Pair{
		LockIndex: p.LockIndex, Key: p.Key, Flags: p.Flags,
		Session: p.Session, CreateIndex: p.CreateIndex, ModifyIndex: p.ModifyIndex,
	}
	if len(p.Value) > 0 {
		out.Value = p.Value
	}
	return out
}

// getKey serves one key, with ?recurse all keys under a prefix, with ?keys their
// names only. What is not there is a 404 with an empty body, save the names of an empty store.
func (s *Server) getKey(r *request) (answer, error) {
	key := r.args["key"]
	switch {
	case r.has("keys"):
		separator := r.query.Get("separator")
		return s.read(r, orWithoutSlash(key, func(snap *state.Snapshot, key string) (found, error) {
			keys, mark := snap.Keys(key, separator)
			return found{value: nonNil(keys), mark: mark, missing: len(keys) == 0 && key != "" && !snap.Omitted()}, s.mayList(r, key)
		}))
	case r.has("recurse"):
		return s.read(r, orWithoutSlash(key, func(snap *state.Snapshot, key string) (found, error) {
			pairs, mark := snap.Pairs(key)
			return found{value: each(pairs, shapePair), mark: mark, missing: len(pairs) == 0}, s.mayList(r, key)
		}))
	case key == "":
		return answer{}, errNoKey
	}
	raw := r.has("raw")
	a, err := s.read(r, orWithoutSlash(key, func(snap *state.Snapshot, key string) (found, error) {
		if err := r.may(acl.Key, acl.Read, key); err != nil { // whether or not there is such a key
			return found{}, err
		}
		pair, mark := snap.Pair(key)
		switch {
		case pair == nil:
			return found{mark: mark, missing: true}, nil
		case raw:
			return found{raw: nonNil(pair.Value), mark: mark}, nil
		}
		return found{value: []*api.Pair{shapePair(pair)}, mark: mark}, nil
	}))
	if raw {
		// Whoever wrote the value must not get a script into a browser that opens it.
		a.header = http.Header{"Content-Security-Policy": {"sandbox"}}
	}
	return a, err
}

// orWithoutSlash looks for a key, or for keys that begin with it. Consul's server redirects "/v1/kv//a" to "/v1/kv/a", and
// people write keys with a slash in front in their templates. So "/a" finds "a" if there is no "/a", or none that the caller may read.
func orWithoutSlash(key string, find func(snap *state.Snapshot, key string) (found, error)) finder {
	plain := strings.TrimLeft(key, "/")
	return func(snap *state.Snapshot) (found, error) {
		f, err := find(snap, key)
		if err == nil && !f.missing || plain == key || plain == "" {
			return f, err
		}
		other, err := find(snap, plain)
		other.also = f.mark
		return other, err
	}
}

// mayList returns why the caller may not list the keys under a prefix. Unless the agent is configured to ask for more, everybody may
// list what they may read.
func (s *Server) mayList(r *request, prefix string) error {
	if r.who.Authorizer == nil || !s.deps.ACL.Config().EnableKeyListPolicy {
		return nil
	}
	return r.may(acl.Key, acl.List, prefix)
}

var errNoKey = catalog.Errorf(catalog.Invalid, "key is missing from the path")

// putKey writes a key; false means that ?cas did not match, or that somebody else holds
// the lock that ?acquire or ?release speaks of, or that it is too early for it.
func (s *Server) putKey(r *request) (answer, error) {
	key := r.args["key"]
	if key == "" {
		return answer{}, errNoKey
	}
	flags, err := r.uint("flags")
	if err != nil {
		return answer{}, err
	}
	cas, err := r.uint("cas")
	if err != nil {
		return answer{}, err
	}
	if err := oneOf(r, "cas", "acquire", "release"); err != nil {
		return answer{}, err
	}
	acquire, err := r.session("acquire")
	if err != nil {
		return answer{}, err
	}
	release, err := r.session("release")
	if err != nil {
		return answer{}, err
	}
	a, err := s.decide(r, &command.SetKey{
		Key: []byte(key), Value: r.body, Flags: flags, CAS: r.has("cas"), Index: cas, Acquire: acquire, Release: release,
	})
	return a, failed(err)
}

// oneOf refuses more than one of some parameters.
func oneOf(r *request, params ...string) error {
	there := slices.DeleteFunc(slices.Clone(params), func(p string) bool { return !r.has(p) })
	if len(there) > 1 {
		return catalog.Errorf(catalog.Invalid, "%s cannot be combined", strings.Join(there, " and "))
	}
	return nil
}

// session reads a parameter that names a session; "" when it is not there.
func (r *request) session(param string) (string, error) {
	id := r.query.Get(param)
	if id == "" && r.has(param) {
		return "", catalog.Errorf(catalog.Invalid, "%s: the id of a session is missing", param)
	}
	return id, plain(param, id)
}

// deleteKey removes a key, or with ?recurse all keys that begin with it.
func (s *Server) deleteKey(r *request) (answer, error) {
	key, tree := r.args["key"], r.has("recurse")
	if key == "" && !tree {
		return answer{}, errNoKey
	}
	cas, err := r.uint("cas")
	switch {
	case err != nil:
		return answer{}, err
	case tree && r.has("cas"):
		return answer{}, catalog.Errorf(catalog.Invalid, "recurse and cas cannot be combined")
	}
	return s.decide(r, &command.DeleteKey{Key: []byte(key), Tree: tree, CAS: r.has("cas"), Index: cas})
}

// decide commits a command and answers with its verdict, true or false.
func (s *Server) decide(r *request, c command.Command) (answer, error) {
	res, err := s.apply(r, c)
	if err != nil {
		return answer{}, err
	}
	return reply(res.OK), nil
}
