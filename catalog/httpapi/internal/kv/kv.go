// Package kv serves the key/value store and sessions.
package kv

import (
	"encoding/base64"
	"errors"
	"net/http"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/acl/needs"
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

// getKey returns one key, all keys under a prefix (?recurse), or their names (?keys). No match is a 404 with an empty
// body, except that ?keys on an empty store returns an empty list.
func (h *handlers) getKey(r *endpoint.Request) (endpoint.Response, error) {
	key := r.Args["key"]
	switch {
	case r.Has("keys"):
		r.Needs = needs.ForKeysBelow(key)
		r.KeysBelow = &key
		separator := r.Query.Get("separator")
		return r.ReadList(withSlashFallback(key, func(snap *state.Snapshot, key string) (endpoint.Result, error) {
			keys, index := snap.Keys(key, separator)
			size := 0
			for _, k := range keys {
				size += len(k)
			}
			return endpoint.Result{Value: convert.NonNil(keys), Bytes: size, Index: index, Missing: len(keys) == 0 && key != ""}, h.checkList(r, key)
		}))
	case r.Has("recurse"):
		r.Needs = needs.ForKeysBelow(key)
		r.KeysBelow = &key
		find := (*state.Snapshot).Pairs
		if r.Has("locked") {
			find = (*state.Snapshot).LockedPairs
		}
		return r.ReadList(withSlashFallback(key, func(snap *state.Snapshot, key string) (endpoint.Result, error) {
			pairs, index := find(snap, key)
			size := 0
			for _, p := range pairs {
				size += pairBytes + len(p.Key) + base64.StdEncoding.EncodedLen(len(p.Value))
			}
			return endpoint.Result{Value: convert.Each(pairs, convert.Pair), Bytes: size, Index: index, Missing: len(pairs) == 0}, h.checkList(r, key)
		}))
	case key == "":
		return endpoint.Response{}, errNoKey
	}
	raw := r.Has("raw")
	res, err := r.Read(withSlashFallback(key, func(snap *state.Snapshot, key string) (endpoint.Result, error) {
		if err := r.Check(acl.Key, acl.Read, key); err != nil { // whether or not the key exists
			return endpoint.Result{}, err
		}
		pair, index := snap.Pair(key)
		switch {
		case pair == nil:
			return endpoint.Result{Index: index, Missing: true}, nil
		case raw:
			return endpoint.Result{Raw: convert.NonNil(pair.Value), Index: index}, r.CheckSize(len(pair.Value))
		}
		return endpoint.Result{Value: []*api.Pair{convert.Pair(pair)}, Index: index}, r.CheckSize(len(pair.Value))
	}))
	if raw {
		// A stored value must not run as a script in a browser that opens it.
		res.Header = http.Header{"Content-Security-Policy": {"sandbox"}}
	}
	return res, err
}

// pairBytes is the size of a key's JSON without its name and value.
const pairBytes = 100

// withSlashFallback looks up a key or prefix. "/a//b" falls back to "a/b" if it is missing or unreadable. Consul
// redirects to the path without the extra slashes, and templates rely on that.
func withSlashFallback(key string, find func(snap *state.Snapshot, key string) (endpoint.Result, error)) endpoint.QueryFunc {
	trimmed := needs.FallbackKey(key)
	return func(snap *state.Snapshot) (endpoint.Result, error) {
		result, err := find(snap, key)
		if (err == nil && !result.Missing) || errors.Is(err, endpoint.ErrNotShort) || trimmed == key {
			return result, err
		}
		other, err := find(snap, trimmed)
		other.AlsoIndex = result.Index
		return other, err
	}
}

// checkList returns an error if the caller may not list a prefix. Without enable_key_list_policy, callers may list
// whatever they may read.
func (h *handlers) checkList(r *endpoint.Request, prefix string) error {
	if r.Caller().Authorizer == nil || !h.ACL.Config().EnableKeyListPolicy {
		return nil
	}
	return r.Check(acl.Key, acl.List, prefix)
}

var errNoKey = catalog.Errorf(catalog.Invalid, "key is missing from the path")

// putKey writes a key. It responds with false if ?cas does not match, if another session holds the lock, or during the
// lock delay.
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
	if err := atMostOne(r, "cas", "acquire", "release"); err != nil {
		return endpoint.Response{}, err
	}
	acquire, err := sessionParam(r, "acquire")
	if err != nil {
		return endpoint.Response{}, err
	}
	release, err := sessionParam(r, "release")
	if err != nil {
		return endpoint.Response{}, err
	}
	res, err := r.ApplyAndReply(&command.SetKey{
		Key: []byte(key), Value: r.Body, Flags: flags, CAS: r.Has("cas"), Index: cas, Acquire: acquire, Release: release,
	})
	return res, endpoint.AsServerError(err)
}

// atMostOne rejects a request that has more than one of the parameters.
func atMostOne(r *endpoint.Request, params ...string) error {
	present := slices.DeleteFunc(slices.Clone(params), func(p string) bool { return !r.Has(p) })
	if len(present) > 1 {
		return catalog.Errorf(catalog.Invalid, "%s cannot be combined", strings.Join(present, " and "))
	}
	return nil
}

// sessionParam returns the session ID in a query parameter, or "" if the parameter is absent.
func sessionParam(r *endpoint.Request, param string) (string, error) {
	id := r.Query.Get(param)
	if id == "" && r.Has(param) {
		return "", catalog.Errorf(catalog.Invalid, "%s: the id of a session is missing", param)
	}
	return id, endpoint.ValidName(param, id)
}

// deleteKey deletes a key, or with ?recurse all keys with that prefix.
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
