package client

import (
	"net/url"
	"slices"
	"strings"
)

// Query holds the parameters that reads share. The zero value reads everything from the agent's datacenter, with
// default consistency.
type Query struct {
	Datacenter string   // empty: the agent's own
	Stale      bool     // any server may answer from its own state
	Filter     string   // a go-bexpr expression; empty: everything
	Near       string   // node to sort by distance from; "_agent" is the agent's own
	NodeMeta   []string // "key:value" pairs that a node must have
	Global     bool     // for Usage: include all known datacenters
}

func (q Query) values() url.Values {
	v := url.Values{}
	if q.Datacenter != "" {
		v.Set("dc", q.Datacenter)
	}
	if q.Stale {
		v.Set("stale", "")
	}
	if q.Filter != "" {
		v.Set("filter", q.Filter)
	}
	if q.Near != "" {
		v.Set("near", q.Near)
	}
	if len(q.NodeMeta) > 0 {
		v["node-meta"] = q.NodeMeta
	}
	if q.Global {
		v.Set("global", "")
	}
	return v
}

// escapeName escapes a name so that it stays one path segment.
func escapeName(name string) string {
	if strings.Trim(name, ".") == "" {
		return strings.ReplaceAll(name, ".", "%2E") // a path cleaner would resolve "." and ".."
	}
	return url.PathEscape(name)
}

// escapeKey escapes a key for the end of a path. Slashes stay unescaped unless a path cleaner would change the key:
// "a//b" and "a/../b" are distinct keys.
func escapeKey(key string) string {
	segments := strings.Split(key, "/")
	unclean := func(s string) bool { return s == "." || s == ".." }
	if slices.ContainsFunc(segments, unclean) || slices.Contains(segments[:len(segments)-1], "") {
		return strings.ReplaceAll(url.PathEscape(key), ".", "%2E")
	}
	for i, s := range segments {
		segments[i] = url.PathEscape(s)
	}
	return strings.Join(segments, "/")
}
