package simulation

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The step here writes spare policies, roles and tokens at random. The leader's rows say what each token may do, so the
// check holds after restores too. A policy lets its tokens write one key, which is also its description.

// aclLists are the paths that list the rows of each kind.
var aclLists = map[string]string{"policy": "/v1/acl/policies", "role": "/v1/acl/roles", "token": "/v1/acl/tokens"}

// aclRow is a policy, a role or a token, as the lists show it.
type aclRow struct {
	ID, AccessorID, SecretID, Name, Description, Rules, Hash string   `json:",omitempty"`
	Policies, Roles                                          []link   `json:",omitempty"`
	Datacenters                                              []string `json:",omitempty"`
	Local, Copied                                            bool     `json:",omitempty"`
}

type link struct{ ID string }

// aclRows are by kind and ID, such as "role/ID".
type aclRows map[string]aclRow

func aclRowsAt(h *host) aclRows {
	all := aclRows{}
	for kind, path := range aclLists {
		for _, row := range parsed[[]aclRow](h.demand("GET", path+"?consistent", "")) {
			all[kind+"/"+row.ID+row.AccessorID] = row
		}
	}
	return all
}

// spareKeys are the keys that spare policies open.
var spareKeys = []string{"spare/a", "spare/b", "spare/c"}

// spareIDs returns the IDs of the spare rows of a kind.
func spareIDs(kind string) []string {
	prefix := fmt.Sprintf("00000000-0000-4000-8000-00000004%x0", kind[0])
	return []string{prefix + "1", prefix + "2"}
}

// administer creates the spare rows that are missing. Then it changes one of each kind, and deletes one.
func (c *cluster) administer(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || h.Datacenter != model.Home || !c.ACL || !c.world.AllCurrent() {
		return false
	}
	c.awaitTokenCopies() // copying may have paused
	kinds, rows := []string{"policy", "role", "token"}, aclRowsAt(h)
	for _, kind := range kinds {
		for _, id := range spareIDs(kind) {
			if _, exists := rows[kind+"/"+id]; !exists {
				c.writeSpare(h, rows, kind, id)
			}
		}
	}
	c.checkAccess(rows)
	for _, kind := range kinds {
		c.writeSpare(h, rows, kind, pick(c, spareIDs(kind)...))
		c.checkAccess(rows)
	}
	for _, n := range c.rng.Perm(len(kinds)) {
		key := kinds[n] + "/" + pick(c, spareIDs(kinds[n])...)
		c.log.note("DELETE /v1/acl/%s", key)
		h.demand("DELETE", "/v1/acl/"+key, "")
		delete(rows, key)
		c.checkAccess(rows)
	}
	return true
}

// writeSpare creates or replaces a row, also in rows.
func (c *cluster) writeSpare(h *host, rows aclRows, kind, id string) {
	someOf := func(kind string) (links []link) {
		for _, id := range spareIDs(kind) {
			if _, exists := rows[kind+"/"+id]; exists && c.rng.IntN(2) == 0 {
				links = append(links, link{id})
			}
		}
		return links
	}
	old, exists := rows[kind+"/"+id]
	row := aclRow{ID: id, Name: pick(c, "spare-", "spare-", "renamed-") + id}
	switch kind {
	case "policy":
		row.Description = pick(c, spareKeys...)
		row.Rules = fmt.Sprintf(`key %q { policy = "write" }`, row.Description)
		row.Datacenters = pick(c, nil, nil, nil, []string{model.Home}, []string{model.Remote})
	case "role":
		row.Policies = someOf("policy")
	default:
		row = aclRow{AccessorID: id, SecretID: secret(id), Policies: someOf("policy"), Roles: someOf("role")}
		row.Local = old.Local || !exists && c.rng.IntN(4) == 0
	}
	path := "/v1/acl/" + kind
	if exists {
		path += "/" + id
	}
	c.log.note("PUT %s %s", path, jsonOf(row))
	h.demand("PUT", path, jsonOf(row))
	rows[kind+"/"+id] = row
}

// keysOf returns the keys that a token may write in a datacenter, sorted, and whether it is valid there.
func (rows aclRows) keysOf(id, dc string) (keys []string, valid bool) {
	token, exists := rows["token/"+id]
	if !exists || token.Local && dc != model.Home {
		return nil, false
	}
	links := token.Policies
	for _, role := range token.Roles {
		links = slices.Concat(links, rows["role/"+role.ID].Policies)
	}
	for _, l := range links {
		if p, exists := rows["policy/"+l.ID]; exists && (p.Datacenters == nil || slices.Contains(p.Datacenters, dc)) {
			keys = append(keys, p.Description)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), true
}

// checkAccess waits until all agents agree with the rows about the spare tokens, and dc2 has all rows.
func (c *cluster) checkAccess(rows aclRows) {
	time.Sleep(50 * time.Millisecond) // mostly saves a second round
	c.await("a token has the rights of its rows at every agent", time.Second, func() error {
		for _, h := range c.observers() {
			if h.open() || h.Datacenter != model.Home && !c.copies(h) || c.Permissions[h.Label].Report {
				continue
			}
			for _, id := range spareIDs("token") {
				want, wantValid := rows.keysOf(id, h.Datacenter)
				if got, valid := writableKeys(h, secret(id)); valid != wantValid || !slices.Equal(got, want) {
					return fmt.Errorf("at %s, %s is valid: %t, and writes %q; want %t and %q", h.Label, id, valid, got, wantValid, want)
				}
			}
		}
		return nil
	})
	c.awaitTokenCopies()
}

// writableKeys asks an agent's own copy which spare keys a token may write, and whether it is valid.
func writableKeys(h *host, token string) (keys []string, valid bool) {
	var questions []object
	for _, key := range spareKeys {
		questions = append(questions, object{"Resource": "key", "Access": "write", "Segment": key})
	}
	r := h.callWith(token, "POST", "/v1/internal/acl/authorize", jsonOf(questions))
	if r.status == http.StatusForbidden {
		return nil, false
	}
	for n, answer := range parsed[[]struct{ Allow bool }](r) {
		if answer.Allow {
			keys = append(keys, spareKeys[n])
		}
	}
	return keys, true
}

// global reports whether secondary datacenters copy a row of their primary.
func (row aclRow) global() bool {
	return !row.Local && !strings.HasPrefix(row.Description, "enrolled host")
}
func (row aclRow) copied() bool { return row.Copied }

// those returns some rows in the form that copies and originals share. It leaves out the built-in ones.
func (rows aclRows) those(wanted func(aclRow) bool) reply {
	var all []aclRow
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		if row := rows[key]; wanted(row) && !strings.Contains(key, "/00000000-0000-0000-") {
			row.SecretID, row.Copied = "", false
			all = append(all, row)
		}
	}
	return reply{http.StatusOK, jsonOf(all)}
}
