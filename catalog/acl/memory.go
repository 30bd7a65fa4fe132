package acl

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"muster/catalog/internal/btree"
)

// memory has the authorizers of tokens that were used. Tokens with the same policies share one.
type memory struct {
	mu        sync.RWMutex
	byToken   map[*Token]*recollection // a row never changes
	byContent map[string]*Authorizer   // of policies
}

// recollection is an authorizer with the rows that it was made of.
type recollection struct {
	*Authorizer
	policies []*Policy
	roles    []*Role
	// Roots of tables that were found to have all these rows.
	inPolicies btree.Map[*Policy]
	inRoles    btree.Map[*Role]
}

// sparePlaces is how much the memory holds beyond twice the number of tokens before it forgets what is not used.
const sparePlaces = 1024

// recall returns the authorizer of a token, or nil if it is not known for these tables.
func (m *memory) recall(t Tables, token *Token) *Authorizer {
	m.mu.RLock()
	known := m.byToken[token]
	m.mu.RUnlock()
	if known == nil {
		return nil
	}
	if known.inPolicies != t.policies || known.inRoles != t.roles {
		if !known.holds(t) {
			return nil
		}
		again := *known
		again.inPolicies, again.inRoles = t.policies, t.roles
		m.mu.Lock()
		m.byToken[token] = &again
		m.mu.Unlock()
	}
	return known.Authorizer
}

// holds reports whether tables have the rows that decide.
func (r *recollection) holds(t Tables) bool {
	return !slices.ContainsFunc(r.policies, func(p *Policy) bool { row, _ := t.policies.Get(p.ID); return row != p }) &&
		!slices.ContainsFunc(r.roles, func(role *Role) bool { row, _ := t.roles.Get(role.ID); return row != role })
}

// learn returns the authorizer of a token with some policies, those that apply here, and remembers it. Linked are all that it
// has, since a change can make the others apply.
func (m *memory) learn(t Tables, token *Token, linked, here []*Policy, fallback Level) *Authorizer {
	r := &recollection{inPolicies: t.policies, inRoles: t.roles}
	for _, p := range linked {
		if row, _ := t.policies.Get(p.ID); row == p { // others are made of the token itself
			r.policies = append(r.policies, p)
		}
	}
	for _, link := range token.Roles {
		if role, known := t.roles.Get(link.ID); known {
			r.roles = append(r.roles, role)
		}
	}
	slices.SortFunc(here, func(a, b *Policy) int { return bytes.Compare(a.Hash, b.Hash) })
	var content strings.Builder
	for _, p := range here {
		content.Write(p.Hash)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byToken == nil {
		m.byToken, m.byContent = map[*Token]*recollection{}, map[string]*Authorizer{}
	}
	r.Authorizer = m.byContent[content.String()]
	if r.Authorizer == nil {
		rules := make([][]Rule, len(here))
		for i, p := range here {
			rules[i] = p.rules
		}
		r.Authorizer = Compile(fallback, rules...)
	}
	m.byToken[token], m.byContent[content.String()] = r, r.Authorizer
	if max(len(m.byToken), len(m.byContent)) > 2*t.tokens.Len()+sparePlaces {
		m.forget(t)
	}
	return r.Authorizer
}

// forget removes what no token in the tables uses.
func (m *memory) forget(t Tables) {
	used := map[*Authorizer]bool{}
	for token, r := range m.byToken {
		if row, _ := t.tokens.Get(token.AccessorID); row != token {
			delete(m.byToken, token)
		} else {
			used[r.Authorizer] = true
		}
	}
	for content, a := range m.byContent {
		if !used[a] {
			delete(m.byContent, content)
		}
	}
}
