package consul

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
)

// Owners says who owns each key and node during a move. Only the owner's version of a row may replace the other.
type Owners struct {
	// Syncing is set while muster's leader copies from Consul. Consul then owns every node that muster has not
	// registered itself.
	Syncing bool
	// Hidden is the refusal of a token that may not read the records. Then only the owners of nodes are known.
	Hidden error

	prefixes  []OwnedPrefix    // those in the lists come first
	hosts     []Host           // muster's
	nodes     map[string]*Host // the same, by folded name
	endpoints map[endpoint]standing
}

// OwnedPrefix is a prefix that is in one of the sync's lists, or has moved to muster.
type OwnedPrefix struct {
	KeyPrefix
	Moved  bool   // it is in no list any more
	Record string // the key of muster that says so
	Held   string // why the sync copies nothing; empty if it does
}

// ReadOwners reads the sync's records and the catalog from an agent of muster.
func ReadOwners(ctx context.Context, muster *client.Client) (*Owners, error) {
	var pairs []api.Pair
	_, err := readJSON(ctx, muster, client.Read{Path: kvRoute, Key: recordPrefix, Query: url.Values{"recurse": {""}}}, 0, &pairs)
	var hidden error
	if IsDenied(err) {
		hidden = fmt.Errorf("the token of muster needs key:read on %q, which says who owns the keys: %w", recordPrefix, err)
	} else if err != nil {
		return nil, fmt.Errorf("read %s: %w", recordPrefix, err)
	}
	hosts, err := Read(ctx, muster)
	if err != nil {
		return nil, fmt.Errorf("read muster's nodes: %w", err)
	}
	o := newOwners(pairs, hosts)
	o.Hidden = hidden
	return o, nil
}

// IsDenied reports whether ACLs have refused a request, or have hidden a part of its result.
func IsDenied(err error) bool {
	return client.HasStatus(err, http.StatusForbidden) || errors.Is(err, client.ErrFiltered)
}

func newOwners(records []api.Pair, hosts []Host) *Owners {
	d := ToMuster("")
	o := &Owners{hosts: hosts, nodes: byName(hosts), endpoints: d.ownEndpoints(hosts)}
	has := map[string]bool{}
	var former []OwnedPrefix
	for _, pair := range records {
		has[pair.Key] = true
		prefix, r, ok := parseRecord(pair.Key, pair.Value)
		p := OwnedPrefix{KeyPrefix: KeyPrefix{prefix, r.Owner}, Moved: r.Phase == moved, Record: pair.Key}
		if r.Phase == waiting {
			p.Held = r.Question
		}
		if p.Moved {
			former = append(former, p)
		} else if ok {
			o.prefixes = append(o.prefixes, p)
		}
	}
	o.prefixes, o.Syncing = append(o.prefixes, former...), has[versionKey] && !has[endedKey]
	return o
}

// Key returns the prefix that gives a key an owner. It returns nil for a key that each side keeps for itself.
func (o *Owners) Key(key string) *OwnedPrefix {
	for i := range o.prefixes {
		if strings.HasPrefix(key, o.prefixes[i].Prefix) {
			return &o.prefixes[i]
		}
	}
	return nil
}

// MoveEnded reports whether muster keeps a prefix of a sync that has ended. Consul's external nodes are then outdated too.
func (o *Owners) MoveEnded() bool {
	return !o.Syncing && slices.ContainsFunc(o.prefixes, func(p OwnedPrefix) bool { return p.Moved })
}

// NodeOwner says who writes the rows of a node on one side.
type NodeOwner int

// The owners of nodes.
const (
	Nobody   NodeOwner = iota // the side has no such node
	TheOther                  // it is a copy of the other side's node
	ItsAgent
	Programs // it is an external node, which programs write to the catalog
)

// owner returns the owner of a host, which may be nil.
func (h *Host) owner() NodeOwner {
	switch {
	case h == nil:
		return Nobody
	case h.Node.Copied():
		return TheOther
	case h.hasCheck(catalog.SerfHealth):
		return ItsAgent
	}
	return Programs
}

func (h *Host) hasCheck(id string) bool {
	return slices.ContainsFunc(h.Checks, func(c *catalog.Check) bool { return c.ID == id })
}

// Node returns the owner of muster's node with a name.
func (o *Owners) Node(name string) NodeOwner { return o.nodes[catalog.Fold(name)].owner() }

// Doubled returns a warning if the sync runs, and muster has its own version of one of Consul's external nodes.
// Otherwise it returns "".
func (o *Owners) Doubled(external string) string {
	if !o.Syncing || o.Node(external) != Programs {
		return ""
	}
	return fmt.Sprintf("both sides own the external node %q, so each answers with its own version. Deregister it on the side that its programs do not write to", external)
}

// AllDoubled returns the warnings of Doubled for Consul's catalog.
func (o *Owners) AllDoubled(consul []Host) (warnings []string) {
	for i := range consul {
		if w := o.Doubled(consul[i].Node.Name); w != "" && consul[i].owner() == Programs {
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// OnlyCopied describes what muster has only as a copy: external nodes, and the instances that nobody has registered in
// muster. origin is as in [RemoveCopies].
func (o *Owners) OnlyCopied(origin string) (out []string) {
	for n := range o.hosts {
		h := &o.hosts[n]
		if !copiedBy(h.Node, origin) {
			continue
		}
		var ids []string
		for _, i := range h.Instances {
			if o.endpoints[h.endpoint(i)] == unregistered {
				ids = append(ids, i.ID)
			}
		}
		kind := "host "
		if !h.hasCheck(catalog.CopiedSerfHealth) {
			kind = "external node "
		}
		if len(ids) > 0 {
			out = append(out, kind+h.Node.Name+": "+strings.Join(ids, ", "))
		} else if len(h.Instances) == 0 && !h.hasCheck(catalog.CopiedSerfHealth) {
			out = append(out, kind+h.Node.Name)
		}
	}
	return out
}

// byName indexes hosts by their folded names.
func byName(hosts []Host) map[string]*Host {
	out := make(map[string]*Host, len(hosts))
	for n := range hosts {
		out[catalog.Fold(hosts[n].Node.Name)] = &hosts[n]
	}
	return out
}
