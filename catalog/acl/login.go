package acl

import (
	"cmp"
	"encoding/json"
	"iter"
	"strings"
)

// LoginRequest is the body of a login.
type LoginRequest struct {
	AuthMethod  string
	BearerToken string
	Meta        map[string]string `json:",omitempty"` // goes into the token's description; nobody verifies it
}

// Login is a login whose JWT has been verified.
type Login struct {
	Method     *AuthMethod
	Workload   string // the JWT's subject
	Claims     Claims
	Rules      []*BindingRule // those whose selectors match
	Meta       map[string]string
	Datacenter string
}

// maxWorkload is how many bytes of a JWT's subject a token keeps.
const maxWorkload = 256

// ErrNoBinding refuses a login that would get a token without permissions.
var ErrNoBinding error = &Error{Denied, "Permission denied: no binding rule grants anything to this JWT"}

// LoginToken returns the token that a login gets.
func (t Tables) LoginToken(l Login, fresh Fresh) (*Token, error) {
	in := Token{Description: "token created via login", Local: l.Method.TokenLocality != GlobalTokens, ExpirationTTL: l.Method.MaxTokenTTL}
	if len(l.Meta) > 0 {
		meta, _ := json.Marshal(l.Meta) // it always encodes
		in.Description += ": " + string(meta)
	}
	for _, rule := range l.Rules {
		if err := rule.grant(&in, t, l.Method.Config, l.Claims, l.Datacenter); err != nil {
			return nil, errorf(Denied, "Permission denied: binding rule %s: %v", rule.ID, err)
		}
	}
	if in.grantsNothing() {
		return nil, ErrNoBinding
	}
	in.AuthMethod = l.Method.Name
	in.Workload = strings.ToValidUTF8(strings.Map(singleLine, l.Workload[:min(len(l.Workload), maxWorkload)]), "")
	if err := t.checkRoom(l.Method, in.Workload); err != nil {
		return nil, err
	}
	return t.ImportLoginToken(in, fresh)
}

// ImportLoginToken is [Tables.CreateToken] for a token that keeps its auth method and workload.
func (t Tables) ImportLoginToken(in Token, fresh Fresh) (*Token, error) {
	if len(in.Workload) > 3*maxWorkload { // replacement characters are longer than the bytes that they replace
		return nil, errorf(Invalid, "Invalid Token: Workload is too long")
	}
	c, err := t.CreateToken(in.WithoutLogin(), fresh)
	if err != nil {
		return nil, err
	}
	c.SetToken.AuthMethod, c.SetToken.Workload = in.AuthMethod, in.Workload
	return c.SetToken, nil
}

// checkRoom returns an error if a method, or one of its workloads, has all the tokens that it may have. A workload's
// share keeps one program that logs in again and again from locking out the others.
func (t Tables) checkRoom(m *AuthMethod, workload string) error {
	limit := cmp.Or(m.MaxTokens, DefaultMaxTokens)
	const remedy = "log out or delete unused tokens, or raise MaxTokens of the method"
	keys := loginKeys(m.Name, workload)
	ofMethod, _ := t.logins.Get(keys[0])
	ofWorkload, _ := t.logins.Get(keys[1])
	if ofMethod >= limit {
		return errorf(Full, "the auth method %q has %d tokens, which is its limit; "+remedy, m.Name, limit)
	}
	if share := (limit + 3) / 4; workload != "" && ofWorkload >= share {
		return errorf(Full, "the workload %q has %d tokens of the auth method %q, which is its limit; "+remedy, workload, share, m.Name)
	}
	return nil
}

// fromOwnMethod reports whether a login in this datacenter has made the token. The method of a copy is in another one.
func (t *Token) fromOwnMethod() bool { return t.AuthMethod != "" && !t.Copied }

// loginKeys returns the keys under which the tokens of a method, and of one of its workloads, are counted.
func loginKeys(method, workload string) [2]string {
	return [2]string{folded(method), folded(method) + "/" + workload}
}

// countLogin adds a token to the counts, or with sign -1 removes it.
func (t *Tables) countLogin(row *Token, sign int) {
	if !row.fromOwnMethod() {
		return
	}
	for _, key := range loginKeys(row.AuthMethod, row.Workload) {
		if n, _ := t.logins.Get(key); n+sign > 0 {
			t.logins = t.logins.With(key, n+sign)
		} else {
			t.logins = t.logins.Without(key)
		}
	}
}

// LoginTokens yields the accessors of the tokens that an auth method has made.
func (t Tables) LoginTokens(method string) iter.Seq[string] {
	return t.referrers(ofMethod, folded(method), ofToken)
}

// WithoutLogin returns the token without the fields that only a login may set.
func (t Token) WithoutLogin() Token {
	t.AuthMethod, t.Workload = "", ""
	return t
}

// Holder says for people who has the token: the workload and method of a login, or else the description.
func (t *Token) Holder() string {
	if t.AuthMethod == "" {
		return t.Description
	}
	return cmp.Or(t.Workload, t.AccessorID) + " (login with " + t.AuthMethod + ")"
}
