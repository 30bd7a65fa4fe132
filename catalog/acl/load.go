package acl

import "muster/catalog/internal/btree"

// New returns tables with what is built in.
func New() Tables { return Load(0, nil, nil, nil) }

// Load returns tables of rows that were in others, such as those of a snapshot. It writes to the rows.
func Load(bootstrapped uint64, tokens []*Token, policies []*Policy, roles []*Role) Tables {
	var (
		t           = Tables{bootstrapped: bootstrapped}
		byAccessor  btree.MapBuilder[*Token]
		bySecret    btree.MapBuilder[*Token]
		policyRows  btree.MapBuilder[*Policy]
		roleRows    btree.MapBuilder[*Role]
		names       btree.MapBuilder[string]
		references  btree.MapBuilder[struct{}]
		allTokens   = append([]*Token{anonymousToken()}, tokens...)
		allPolicies = append(builtinPolicies(), policies...)
	)
	for _, row := range allTokens {
		byAccessor.Add(row.AccessorID, row)
	}
	for _, row := range allPolicies {
		policyRows.Add(row.ID, row)
	}
	for _, row := range roles {
		roleRows.Add(row.ID, row)
	}
	t.tokens, t.policies, t.roles = byAccessor.Map(), policyRows.Map(), roleRows.Map()
	refer := func(keys []string) {
		for _, key := range keys {
			references.Add(key, struct{}{})
		}
	}
	for row := range t.tokens.Values() {
		row.complete()
		bySecret.Add(row.secretKey(), row)
		refer(row.references())
	}
	for row := range t.policies.Values() {
		row.complete()
		names.Add(nameKey(ofPolicy, row.Name), row.ID)
	}
	for row := range t.roles.Values() {
		row.complete()
		names.Add(nameKey(ofRole, row.Name), row.ID)
		refer(row.references(ofRole, row.ID))
	}
	t.secrets, t.names, t.references = bySecret.Map(), names.Map(), references.Map()
	return t
}

// complete sets what is made of the rest of a row before it is put into tables.
func (t *Token) complete() { t.Hash = t.contentHash() }

func (r *Role) complete() { r.Hash = r.contentHash() }

func (p *Policy) complete() {
	if rules, builtin := builtinRules(p.ID); builtin {
		p.Rules = rules // an older version may have written others
	}
	p.Hash = p.contentHash()
	p.compile(p.Name)
}
