package acl

import "muster/catalog/internal/btree"

// Row is a *Token, a *Policy or a *Role.
type Row interface {
	// written reports whether a change wrote the row. Built-in rows that none wrote are as each release words them.
	written() bool
}

func (t *Token) written() bool  { return t.ModifyIndex > 0 }
func (p *Policy) written() bool { return p.ModifyIndex > 0 }
func (r *Role) written() bool   { return r.ModifyIndex > 0 }

// Diff calls gone with the written rows that only an earlier version has, and come with those that only this one has. It may also call both with
// a row that stayed. It skips what the versions share, so one change costs a few rows however many there are.
func (t Tables) Diff(earlier Tables, gone, come func(Row)) {
	diff(earlier.tokens, t.tokens, gone, come)
	diff(earlier.policies, t.policies, gone, come)
	diff(earlier.roles, t.roles, gone, come)
}
func diff[V Row](was, now btree.Map[V], gone, come func(Row)) {
	ifWritten := func(visit func(Row)) func(V) {
		return func(row V) {
			if row.written() {
				visit(row)
			}
		}
	}
	now.Diff(was, ifWritten(gone), ifWritten(come))
}

// Canonical returns the token as servers and clients of every release have it: without its secret and without what is derived.
func (t Token) Canonical() Token {
	t.Hash = nil
	return t.Redact()
}

// Canonical returns the policy without what each release derives or has built in.
func (p Policy) Canonical() Policy {
	if _, builtin := builtinRules(p.ID); builtin {
		p.Rules = ""
	}
	p.Hash = nil
	return p
}

// Canonical returns the role without what is derived.
func (r Role) Canonical() Role {
	r.Hash = nil
	return r
}
