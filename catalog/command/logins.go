package command

import "muster/catalog/acl"

// ChangeLogins changes an auth method or a binding rule, or stores the token of a login. Exactly one of the first six
// fields is set. It requires level 5.
type ChangeLogins struct {
	SetMethod    *acl.StoredMethod `json:",omitempty"` // creates or replaces it
	DeleteMethod string            `json:",omitempty"` // by name; also deletes its rules and tokens
	SetRule      *acl.BindingRule  `json:",omitempty"`
	DeleteRule   string            `json:",omitempty"` // by ID
	SetKeys      *IssuerKeys       `json:",omitempty"`
	Login        *acl.Token        `json:",omitempty"`

	// Update means that the rule must exist. Otherwise it must not.
	Update bool `json:",omitempty"`
	// MethodIndex is the method's CreateIndex for Login, and its ModifyIndex for SetKeys. So neither applies to another
	// method of the same name.
	MethodIndex uint64 `json:",omitempty"`
	// IfIndex is the ModifyIndex that the replaced method or rule must have, or the Result is not OK. 0 means that it must
	// not exist, and nil sets no condition.
	IfIndex *uint64 `json:",omitempty" level:"11"`
}

// IssuerKeys replaces [acl.StoredMethod.Keys].
type IssuerKeys struct{ Method, Keys string }
