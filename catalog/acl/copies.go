package acl

import (
	"bytes"
	"fmt"
	"slices"
	"time"
)

// Collision is a row of the primary datacenter that conflicts with one of this datacenter's own.
type Collision struct {
	Kind string // token, policy or role
	ID   string
	Name string `json:",omitempty"`
	// CopiedAs is the name of the copy, if only the names conflict. Otherwise the row is not copied.
	CopiedAs string `json:",omitempty"`
	Reason   string
}

// CopyPlan makes the copies in a secondary datacenter equal to their originals.
type CopyPlan struct {
	// Changes must apply in order. They end access before they add any, and delete policies and roles last.
	Changes    []Change
	Collisions []Collision
	// Added, Changed and Deleted name the rows that come, get another content, or go.
	Added, Changed, Deleted []string
}

// Skipped counts the rows that are not copied, apart from the anonymous token.
func (p CopyPlan) Skipped() (n int) {
	for _, c := range p.Collisions {
		if c.CopiedAs == "" && c.ID != AnonymousID {
			n++
		}
	}
	return n
}

// PlanCopies compares the tables with the rows of a primary datacenter. The plan changes only copies. With adopt, own
// rows that have the ID of an original become its copy.
//
// A copy that takes over the name of another copy needs a second plan.
func (t Tables) PlanCopies(o Originals, primary string, adopt bool, now time.Time) CopyPlan {
	p := &copyPlanner{have: t, primary: primary, adopt: adopt, names: map[string]bool{}, wanted: map[rowKey]bool{}, emptied: map[string]bool{}}
	for row := range o.policies.Values() {
		p.names[nameKey(ofPolicy, row.Name)] = true
	}
	for row := range o.roles.Values() {
		p.names[nameKey(ofRole, row.Name)] = true
	}
	for row := range o.policies.Values() {
		p.policy(*row)
	}
	for row := range o.roles.Values() {
		p.role(*row)
	}
	if _, written := o.tokens.Get(AnonymousID); !written {
		p.token(anonymousCopy())
	}
	for row := range o.tokens.Values() {
		if !row.Expired(now) { // each leader deletes expired tokens by its own clock
			p.token(row)
		}
	}
	for row := range t.TokenRows() {
		if row.Copied && !p.wanted[rowKey{ofToken, row.AccessorID}] && row.AccessorID != AnonymousID {
			p.revoked, p.Deleted = append(p.revoked, Change{DeleteToken: row.AccessorID}), append(p.Deleted, row.String())
		}
	}
	for row := range t.RoleRows() {
		if row.Copied && !p.wanted[rowKey{ofRole, row.ID}] {
			p.Changes, p.Deleted = append(p.Changes, Change{DeleteRole: row.ID}), append(p.Deleted, "role "+row.Name)
		}
	}
	for row := range t.PolicyRows() {
		if row.Copied && !p.wanted[rowKey{ofPolicy, row.ID}] {
			p.Changes, p.Deleted = append(p.Changes, Change{DeletePolicy: row.ID}), append(p.Deleted, "policy "+row.Name)
		}
	}
	p.Changes = append(p.revoked, p.Changes...)
	return p.CopyPlan
}

// anonymousCopy returns the copy of an anonymous token that nobody has changed.
func anonymousCopy() *Token {
	token := anonymousToken().Redact()
	token.Copied = true
	token.derive()
	return &token
}

// AdoptAnonymous returns the change with which a new datacenter makes its anonymous token a copy.
func AdoptAnonymous() Change { return Change{SetToken: anonymousCopy(), Update: true} }

type rowKey struct {
	of kind
	id string
}

type copyPlanner struct {
	CopyPlan
	have    Tables
	primary string
	adopt   bool
	names   map[string]bool // the name keys of the originals, and of the renamed copies
	wanted  map[rowKey]bool // the copies that exist after the plan
	emptied map[string]bool // the IDs of the roles among them that lack the grants of their originals
	revoked []Change        // deletions of tokens
}

const sameID = "a row of this datacenter has its ID"

func (p *copyPlanner) skip(of kind, id, name, reason string) {
	p.Collisions = append(p.Collisions, Collision{Kind: string(of), ID: id, Name: name, Reason: reason})
}

func (p *copyPlanner) policy(want Policy) {
	old, known := p.have.policies.Get(want.ID)
	if known && !old.Copied && !p.adopt {
		p.skip(ofPolicy, want.ID, want.Name, sameID)
		return
	}
	p.wanted[rowKey{ofPolicy, want.ID}] = true
	want.Name, want.PrimaryName = p.nameFor(ofPolicy, want.ID, want.Name)
	same := known && old.Name == want.Name && old.Description == want.Description && old.Rules == want.Rules && slices.Equal(old.Datacenters, want.Datacenters)
	if !known {
		p.Added = append(p.Added, "policy "+want.Name)
	} else if !same {
		p.Changed = append(p.Changed, "policy "+old.Name)
	}
	if !same || !old.Copied || old.PrimaryName != want.PrimaryName {
		p.Changes = append(p.Changes, Change{SetPolicy: &want, Update: known})
	}
}

func (p *copyPlanner) role(want Role) {
	old, known := p.have.roles.Get(want.ID)
	reason := p.missingLink(&want.Grants, nil)
	if known && !old.Copied && !p.adopt {
		reason = sameID
	}
	if reason != "" {
		p.skip(ofRole, want.ID, want.Name, reason)
		if !known || !old.Copied {
			return
		}
		want.Grants, p.emptied[want.ID] = Grants{}, true // a deletion would unlink it from own tokens for good
	}
	p.wanted[rowKey{ofRole, want.ID}] = true
	want.Name, want.PrimaryName = p.nameFor(ofRole, want.ID, want.Name)
	same := known && bytes.Equal(old.Hash, want.contentHash())
	if !known {
		p.Added = append(p.Added, "role "+want.Name)
	} else if !same {
		p.Changed = append(p.Changed, "role "+old.Name)
	}
	if !same || !old.Copied || old.PrimaryName != want.PrimaryName {
		p.Changes = append(p.Changes, Change{SetRole: &want, Update: known})
	}
}

func (p *copyPlanner) token(want *Token) {
	id := want.AccessorID
	old, known := p.have.tokens.Get(id)
	holder, held := old, known && old.secretKey() == want.secretKey()
	if !held { // usually it is, which saves the slowest step
		holder, held = p.have.secrets.Get(want.secretKey())
	}
	reason := p.missingLink(&want.Grants, want.Roles)
	switch own := known && !old.Copied && !p.adopt; {
	case own && id == AnonymousID && want.grantsNothing():
		return
	case own && id == AnonymousID:
		reason = "this datacenter has its own anonymous token"
	case own:
		reason = sameID
	case held && !holder.Copied && holder.AccessorID != id:
		reason = fmt.Sprintf("the %s of this datacenter has its secret", holder)
	}
	if reason != "" {
		p.skip(ofToken, id, "", reason)
		if id != AnonymousID || !old.Copied {
			return
		}
		want = anonymousCopy() // it cannot be deleted, so it loses its rights
	}
	p.wanted[rowKey{ofToken, id}] = true
	// An update keeps these fields.
	replaces := known && id != AnonymousID && (old.secretKey() != want.secretKey() || old.Local || old.AuthMethod != want.AuthMethod || old.Workload != want.Workload ||
		!sameExpiry(old.ExpirationTime, want.ExpirationTime) || !sameExpiry(want.ExpirationTime, old.ExpirationTime))
	same := known && !replaces && bytes.Equal(old.Hash, want.Hash)
	if !known {
		p.Added = append(p.Added, fmt.Sprintf("%s %q, created %s", want, want.Description, want.CreateTime.UTC().Format(time.RFC3339)))
	} else if !same {
		p.Changed = append(p.Changed, old.String())
	}
	if replaces {
		p.revoked = append(p.revoked, Change{DeleteToken: id})
	}
	if !same || !old.Copied {
		update := known && !replaces
		// A first token counts as the bootstrap, which would otherwise stay open to everybody.
		p.Changes = append(p.Changes, Change{SetToken: want, Update: update, Initial: !update && p.have.bootstrapped == 0})
	}
}

// missingLink says which linked row is not copied, or returns "". Without that row a token could have more rights than
// its original, because the row may deny something. An own row with the same ID may grant anything.
func (p *copyPlanner) missingLink(g *Grants, roles []Link) string {
	for _, link := range g.Policies {
		if !IsBuiltinPolicy(link.ID) && !p.wanted[rowKey{ofPolicy, link.ID}] {
			return fmt.Sprintf("its policy %s is not copied", link.ID)
		}
	}
	for _, link := range roles {
		if !p.wanted[rowKey{ofRole, link.ID}] || p.emptied[link.ID] {
			return fmt.Sprintf("its role %s is not copied", link.ID)
		}
	}
	return ""
}

// nameFor returns the name of a copy. If that is not the original's name, it also returns that.
func (p *copyPlanner) nameFor(of kind, id, name string) (here, inPrimary string) {
	otherHolder := func(name string) (string, bool) {
		holder, taken := p.have.names.Get(nameKey(of, name))
		return holder, taken && holder != id
	}
	holder, taken := otherHolder(name)
	if !taken {
		return name, ""
	}
	here = name + "-" + p.primary
	for _, taken = otherHolder(here); taken || p.names[nameKey(of, here)]; _, taken = otherHolder(here) {
		here += "-" + id[:8]
	}
	p.names[nameKey(of, here)] = true
	if _, copied := p.have.target(of, holder); !copied {
		p.Collisions = append(p.Collisions, Collision{Kind: string(of), ID: id, Name: name, CopiedAs: here, Reason: "a row of this datacenter has its name"})
	}
	return here, name
}

// target reports whether a row exists, and whether it is a copy.
func (t Tables) target(of kind, id string) (exists, copied bool) {
	switch of {
	case ofPolicy:
		row, known := t.policies.Get(id)
		return known, known && row.Copied
	case ofRole:
		row, known := t.roles.Get(id)
		return known, known && row.Copied
	}
	row, known := t.tokens.Get(id)
	return known, known && row.Copied
}

// Target reports whether the row that a change writes or deletes exists, and whether it is a copy.
func (t Tables) Target(c Change) (exists, copied bool) {
	switch {
	case c.SetToken != nil:
		return t.target(ofToken, c.SetToken.AccessorID)
	case c.SetPolicy != nil:
		return t.target(ofPolicy, c.SetPolicy.ID)
	case c.SetRole != nil:
		return t.target(ofRole, c.SetRole.ID)
	case c.DeletePolicy != "":
		return t.target(ofPolicy, c.DeletePolicy)
	case c.DeleteRole != "":
		return t.target(ofRole, c.DeleteRole)
	}
	return t.target(ofToken, c.DeleteToken)
}

// Unused reports whether nobody has ever created a token, and no other row differs from the built-in ones.
func (t Tables) Unused() bool {
	unused := t.bootstrapped == 0
	if unused {
		t.Diff(Tables{}, func(Row) {}, func(Row) { unused = false })
	}
	return unused
}
