package state

import (
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// Auth methods and binding rules stay on the servers. The tokens of logins are ordinary rows of the ACL tables.
const (
	loginsPrefix = "logins/"
	resLogins    = loginsPrefix + "any"
)

func methodsTable() descriptor {
	return &tableDescriptor[acl.StoredMethod]{
		rowType: rowType[acl.StoredMethod]{
			kind: recordAuthMethod, name: "auth methods", resources: loginsPrefix, size: sizeAsKey[acl.StoredMethod],
			writes: func(w *Writes) *[]Write[acl.StoredMethod] { return &w.AuthMethods },
		},
		field:   func(t *tables) *table[acl.StoredMethod] { return &t.methods },
		indexes: []index[acl.StoredMethod]{{order: func(a, b *acl.StoredMethod) int { return catalog.CompareFold(a.Method.Name, b.Method.Name) }}},
	}
}

func bindingRulesTable() descriptor {
	return &tableDescriptor[acl.BindingRule]{
		rowType: rowType[acl.BindingRule]{
			kind: recordBindingRule, name: "binding rules", size: sizeAsKey[acl.BindingRule],
			writes: func(w *Writes) *[]Write[acl.BindingRule] { return &w.BindingRules },
		},
		field:   func(t *tables) *table[acl.BindingRule] { return &t.bindingRules },
		indexes: []index[acl.BindingRule]{{order: func(a, b *acl.BindingRule) int { return strings.Compare(a.ID, b.ID) }}},
	}
}

func applyChangeLogins(t *tx, c *command.ChangeLogins) (command.Result, error) {
	err := command.RequireLevel(c, t.level)
	switch {
	case err != nil:
	case t.isOutdated(c, c.IfIndex):
		return command.Result{}, nil
	case c.SetMethod != nil:
		err = t.setMethod(*c.SetMethod)
	case c.DeleteMethod != "":
		err = t.deleteMethod(c.DeleteMethod)
	case c.SetRule != nil:
		err = t.setBindingRule(*c.SetRule, c.Update)
	case c.SetKeys != nil:
		err = t.setIssuerKeys(c.SetKeys, c.MethodIndex)
	case c.Login != nil:
		err = t.login(c.Login, c.MethodIndex)
	default:
		err = t.deleteBindingRule(c.DeleteRule)
	}
	return command.Result{OK: err == nil}, err
}

func (t *tx) setMethod(row acl.StoredMethod) error {
	m := &row.Method
	if m.Name == "" || m.Config == nil {
		return catalog.Errorf(catalog.Invalid, "the auth method has no name or no Config")
	}
	m.CreateIndex, m.ModifyIndex = t.index, t.index
	if old := t.method(m.Name); old != nil {
		m.Name, m.CreateIndex = old.Method.Name, old.Method.CreateIndex // rules and tokens have this spelling
	}
	put(t, &t.methods, &row)
	t.touch(resLogins)
	return nil
}

func (t *tx) deleteMethod(name string) error {
	row := t.method(name)
	if row == nil {
		return catalog.Errorf(catalog.NotFound, "Cannot find auth method to delete")
	}
	for _, rule := range t.rulesOf(name) {
		remove(t, &t.bindingRules, rule)
	}
	tokens := slices.Collect(t.acl.LoginTokens(name))
	if t.aclSource.EverCopied() && t.aclSource.Primary == "" { // a former secondary answers for its copies, which the index lacks
		for token := range t.acl.TokenRows() {
			if token.Copied && catalog.EqualFold(token.AuthMethod, name) {
				tokens = append(tokens, token.AccessorID)
			}
		}
	}
	for _, accessor := range tokens {
		_, _ = applyChangeACL(t, &command.ChangeACL{Change: acl.Change{DeleteToken: accessor}}) // the token exists
	}
	remove(t, &t.methods, row)
	t.touch(resLogins)
	return nil
}

// setIssuerKeys moves no index, because the API does not show the keys.
func (t *tx) setIssuerKeys(keys *command.IssuerKeys, modifyIndex uint64) error {
	row := t.method(keys.Method)
	if row == nil || row.Method.ModifyIndex != modifyIndex {
		return errMethodChanged(keys.Method)
	}
	put(t, &t.methods, &acl.StoredMethod{Method: row.Method, Keys: keys.Keys})
	return nil
}

func (t *tx) login(token *acl.Token, createIndex uint64) error {
	if row := t.method(token.AuthMethod); row == nil || row.Method.CreateIndex != createIndex {
		return errMethodChanged(token.AuthMethod)
	}
	_, err := applyChangeACL(t, &command.ChangeACL{Change: acl.Change{SetToken: token}})
	return err
}

func errMethodChanged(name string) error {
	return catalog.Errorf(catalog.Conflict, "the auth method %.130q has just been changed or deleted; try again", name)
}

func (t *tx) setBindingRule(rule acl.BindingRule, update bool) error {
	old, method := t.bindingRule(rule.ID), t.method(rule.AuthMethod)
	switch {
	case method == nil:
		return catalog.Errorf(catalog.Invalid, "cannot find auth method with name %.130q", rule.AuthMethod)
	case update && old == nil:
		return catalog.Errorf(catalog.NotFound, "cannot find binding rule %.40s", rule.ID)
	case !update && old != nil:
		return catalog.Errorf(catalog.Conflict, "Invalid Binding Rule: ID %q is already in use", rule.ID)
	case update && old.AuthMethod != method.Method.Name:
		return catalog.Errorf(catalog.Invalid, "the AuthMethod field of a Binding Rule is immutable")
	}
	rule.AuthMethod, rule.CreateIndex, rule.ModifyIndex = method.Method.Name, t.index, t.index
	if old != nil {
		rule.CreateIndex = old.CreateIndex
	}
	put(t, &t.bindingRules, &rule)
	t.touch(resLogins)
	return nil
}

func (t *tx) deleteBindingRule(id string) error {
	rule := t.bindingRule(id)
	if rule == nil {
		return catalog.Errorf(catalog.NotFound, "Cannot find binding rule to delete")
	}
	remove(t, &t.bindingRules, rule)
	t.touch(resLogins)
	return nil
}

func (t *tables) method(name string) *acl.StoredMethod {
	return t.methods.first(byID, func(m *acl.StoredMethod) int { return catalog.CompareFold(m.Method.Name, name) })
}

func (t *tables) bindingRule(id string) *acl.BindingRule {
	return t.bindingRules.first(byID, func(r *acl.BindingRule) int { return strings.Compare(r.ID, id) })
}

func (t *tables) rulesOf(method string) []*acl.BindingRule {
	return slices.DeleteFunc(slices.Collect(t.bindingRules.all()), func(r *acl.BindingRule) bool { return method != "" && !catalog.EqualFold(r.AuthMethod, method) })
}

// AuthMethod returns the auth method with a name, ignoring case, or nil.
func (s *Snapshot) AuthMethod(name string) *acl.StoredMethod { return tablesOf(s).method(name) }

// AuthMethods returns all auth methods by name.
func (s *Snapshot) AuthMethods() []*acl.StoredMethod {
	return slices.Collect(tablesOf(s).methods.all())
}

// BindingRule returns the binding rule with an ID, or nil.
func (s *Snapshot) BindingRule(id string) *acl.BindingRule { return tablesOf(s).bindingRule(id) }

// BindingRules returns the binding rules of an auth method, or all for "", by ID.
func (s *Snapshot) BindingRules(method string) []*acl.BindingRule { return tablesOf(s).rulesOf(method) }

// LoginsIndex returns the query index of all auth methods and binding rules.
func (s *Snapshot) LoginsIndex() QueryIndex { return s.queryIndex(resLogins, resRestored) }
