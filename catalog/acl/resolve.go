package acl

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog/internal/btree"
)

// Resolver maps secrets to callers.
type Resolver struct {
	datacenter string
	fallback   Level
	dns        *Token // the default permissions of DNS queries
	cache      authorizerCache
}

// NewResolver returns a resolver for a datacenter. fallback is the level of the default policy.
func NewResolver(datacenter string, fallback Level) *Resolver {
	dns := Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: TemplateDNS}}}
	return &Resolver{datacenter: datacenter, fallback: fallback, dns: &Token{Grants: dns}}
}

// Resolve returns the caller for a secret. The empty secret is the anonymous token.
//
// Each call reads the tables, so a deleted token is denied immediately. The Authorizer pointer stays the same while the
// token's policies do, so a blocked reader can tell whether a change affects it.
func (r *Resolver) Resolve(t Tables, secret string, now time.Time) (Caller, error) {
	if secret == "" {
		secret = AnonymousSecret
	}
	return r.ResolveHash(t, HashSecret(secret), now)
}

// ResolveHash is Resolve by the hash of a secret. Never call it with a hash from a request.
func (r *Resolver) ResolveHash(t Tables, hash SecretHash, now time.Time) (Caller, error) {
	token, known := t.secrets.Get(string(hash[:]))
	switch {
	case known && !token.Expired(now):
		return r.caller(t, token, token.AccessorID)
	case t.bootstrapped == 0:
		return Caller{}, ErrNotBootstrapped
	}
	return Caller{}, ErrNotFound
}

// ResolveDNS is Resolve for DNS queries. With no secret and an anonymous token without grants, it allows all nodes and
// services. Otherwise enabling ACLs would stop DNS.
func (r *Resolver) ResolveDNS(t Tables, secret string, now time.Time) (Caller, error) {
	if anonymous, _ := t.tokens.Get(AnonymousID); secret == "" && anonymous.grantsNothing() {
		return r.caller(t, r.dns, AnonymousID)
	}
	return r.Resolve(t, secret, now)
}

// DownPolicyID stands in for the accessor ID of callers while acl.down_policy decides.
const DownPolicyID = "down_policy"

// ResolveExpanded is Resolve for a token that a server returned with its policies.
func (r *Resolver) ResolveExpanded(token ExpandedToken) (Caller, error) {
	var rules [][]Rule
	for _, p := range token.ExpandedPolicies {
		if !appliesIn(p.Datacenters, r.datacenter) {
			continue
		}
		if p.compile(p.Name); p.err != nil {
			return Caller{}, p.unreadable()
		}
		rules = append(rules, p.rules)
	}
	return Caller{token.AccessorID, Compile(r.fallback, rules...)}, nil
}

func (p *Policy) unreadable() error {
	return errorf(Internal, "policy %q cannot be read by this version of muster: %v", p.Name, p.err)
}

func (r *Resolver) caller(t Tables, token *Token, accessor string) (Caller, error) {
	a := r.cache.get(t, token)
	if a == nil {
		policies, err := t.effective(token)
		if err != nil { // a template that only a newer release knows
			return Caller{}, errorf(Internal, "%s cannot be read by this version of muster: %v", token, err)
		}
		var here []*Policy
		for _, p := range policies {
			switch {
			case !appliesIn(p.Datacenters, r.datacenter):
			case p.err != nil: // it may deny something, so skipping it is unsafe
				return Caller{}, p.unreadable()
			default:
				here = append(here, p)
			}
		}
		a = r.cache.add(t, token, policies, here, r.fallback)
	}
	return Caller{accessor, a}, nil
}

// authorizerCache holds the authorizers of recently used tokens. Tokens with the same policies share one.
type authorizerCache struct {
	mu        sync.RWMutex
	byToken   map[*Token]*cacheEntry // rows are immutable, so the pointer identifies a version
	byContent map[string]*Authorizer // by the hashes of the policies
}

// cacheEntry is an authorizer with the rows that it was compiled from.
type cacheEntry struct {
	*Authorizer
	policies []*Policy
	roles    []*Role
	// The latest versions of the tables that are known to contain these rows.
	inPolicies btree.Map[*Policy]
	inRoles    btree.Map[*Role]
}

// cacheSlack is how far the cache may exceed twice the number of tokens before it drops unused entries.
const cacheSlack = 1024

// get returns a token's authorizer, or nil if none is cached for these tables.
func (m *authorizerCache) get(t Tables, token *Token) *Authorizer {
	m.mu.RLock()
	known := m.byToken[token]
	m.mu.RUnlock()
	if known == nil {
		return nil
	}
	if known.inPolicies != t.policies || known.inRoles != t.roles {
		if !known.validFor(t) {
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

// validFor reports whether the tables still contain the entry's rows.
func (r *cacheEntry) validFor(t Tables) bool {
	return !slices.ContainsFunc(r.policies, func(p *Policy) bool { row, _ := t.policies.Get(p.ID); return row != p }) &&
		!slices.ContainsFunc(r.roles, func(role *Role) bool { row, _ := t.roles.Get(role.ID); return row != role })
}

// add compiles and caches a token's authorizer from the policies that apply here. linked lists all of its policies,
// because a change can make the others apply.
func (m *authorizerCache) add(t Tables, token *Token, linked, here []*Policy, fallback Level) *Authorizer {
	r := &cacheEntry{inPolicies: t.policies, inRoles: t.roles}
	for _, p := range linked {
		if row, _ := t.policies.Get(p.ID); row == p { // the others are derived from the token itself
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
		m.byToken, m.byContent = map[*Token]*cacheEntry{}, map[string]*Authorizer{}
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
	if max(len(m.byToken), len(m.byContent)) > 2*t.tokens.Len()+cacheSlack {
		m.prune(t)
	}
	return r.Authorizer
}

// prune drops the entries that no token in the tables uses.
func (m *authorizerCache) prune(t Tables) {
	used := map[*Authorizer]bool{}
	for token, r := range m.byToken {
		if row, _ := t.tokens.Get(token.AccessorID); row != token {
			delete(m.byToken, token)
		} else {
			used[r.Authorizer] = true
		}
	}
	maps.DeleteFunc(m.byContent, func(_ string, a *Authorizer) bool { return !used[a] })
}

// Callers maps secrets to callers. See [Resolver.Resolve]. An agent that reaches no server applies its down policy.
type Callers interface {
	Resolve(t Tables, secret string, now time.Time) (Caller, error)
	// ResolveHash resolves the token of a prepared query. Client agents have only its hash.
	ResolveHash(t Tables, hash SecretHash, now time.Time) (Caller, error)
	// ResolveExpanded resolves a token that a server has returned.
	ResolveExpanded(ExpandedToken) (Caller, error)
}
