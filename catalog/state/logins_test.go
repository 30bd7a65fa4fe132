package state

import (
	"bytes"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

func setMethod(name string) *command.ChangeLogins {
	return &command.ChangeLogins{SetMethod: &acl.StoredMethod{Method: acl.AuthMethod{Name: name, Type: acl.TypeJWT, Config: &acl.JWTConfig{}}, Keys: "first"}}
}

func setRule(id, method string) *command.ChangeLogins {
	return &command.ChangeLogins{SetRule: &acl.BindingRule{ID: id, AuthMethod: method, BindType: acl.BindService, BindName: "web"}}
}

func loginTo(s *State, method string, n int) *command.ChangeLogins {
	token := aclToken(n).SetToken
	token.AuthMethod, token.Workload, token.Local = method, "job", true
	return &command.ChangeLogins{Login: token, MethodIndex: s.Snapshot().AuthMethod(method).Method.CreateIndex}
}

func TestLoginChangesThatAreRefused(t *testing.T) {
	s := atLevel5(t)
	apply(t, s, setMethod("gone"), setMethod("again"))
	toGone, toAgain := loginTo(s, "gone", 71), loginTo(s, "again", 72)
	apply(t, s, &command.ChangeLogins{DeleteMethod: "gone"}, &command.ChangeLogins{DeleteMethod: "again"}, setMethod("again"), setMethod("other"), setRule("r1", "again"))
	update := func(c *command.ChangeLogins) *command.ChangeLogins { c.Update = true; return c }
	for name, tc := range map[string]struct {
		change *command.ChangeLogins
		want   catalog.Code
	}{
		"a login with a deleted method":     {toGone, catalog.Conflict},
		"a login with an earlier namesake":  {toAgain, catalog.Conflict},
		"the keys of an earlier namesake":   {&command.ChangeLogins{SetKeys: &command.IssuerKeys{Method: "again"}, MethodIndex: toAgain.MethodIndex}, catalog.Conflict},
		"a method without settings":         {&command.ChangeLogins{SetMethod: &acl.StoredMethod{}}, catalog.Invalid},
		"a rule without a method":           {setRule("r2", "gone"), catalog.Invalid},
		"a second rule with an ID":          {setRule("r1", "again"), catalog.Conflict},
		"a rule that moves to other method": {update(setRule("r1", "other")), catalog.Invalid},
		"an update of a missing rule":       {update(setRule("r2", "again")), catalog.NotFound},
		"a missing method":                  {&command.ChangeLogins{DeleteMethod: "gone"}, catalog.NotFound},
		"nothing":                           {&command.ChangeLogins{}, catalog.NotFound},
	} {
		if _, err := s.Apply(s.Applied()+1, tc.change); catalog.CodeOf(err) != tc.want {
			t.Errorf("%s: got %v, want %s", name, err, tc.want)
		}
	}
}

func TestDeletingAMethodDeletesItsRulesAndTokens(t *testing.T) {
	s := atLevel5(t)
	apply(t, s, setMethod("a"), setMethod("ab"), setRule("r1", "A"), setRule("r2", "ab"))
	apply(t, s, loginTo(s, "a", 71), loginTo(s, "a", 72), loginTo(s, "ab", 73))
	s = restoredFrom(t, s)
	apply(t, s, &command.ChangeLogins{DeleteMethod: "A"})
	snap := s.Snapshot()
	if rules := snap.BindingRules(""); len(rules) != 1 || rules[0].ID != "r2" {
		t.Errorf("the rules are %v, want r2", rules)
	}
	left := []bool{snap.ACL().HasSecret(aclSecret(71)), snap.ACL().HasSecret(aclSecret(72)), snap.ACL().HasSecret(aclSecret(73))}
	if !slices.Equal(left, []bool{false, false, true}) {
		t.Errorf("the tokens exist: %v, want only the last", left)
	}
}

func TestLoginsNeedLevel5(t *testing.T) {
	s := atLevel4(t)
	if _, err := s.Apply(s.Applied()+1, setMethod("a")); catalog.CodeOf(err) != catalog.Unavailable {
		t.Errorf("a method at level 4: %v", err)
	}
	c := aclToken(71)
	c.SetToken.AuthMethod = "a"
	apply(t, s, c)
	if token, _ := s.Snapshot().ACL().Token(aclID(71)); token.AuthMethod != "" {
		t.Error("the token has a field that older servers drop")
	}
}

// An older follower drops the token's login. Its digest is still the server's, and differs once it is upgraded.
func TestOlderFollowersHoldLoginTokensAsOrdinaryOnes(t *testing.T) {
	source, older := atLevel5(t), NewFollower()
	apply(t, source, setMethod("a"))
	if err := older.Restore(bytes.NewReader(rowsForLevel(t, source, 4))); err != nil {
		t.Fatal(err)
	}
	login := loginTo(source, "a", 71)
	apply(t, source, login)
	if _, err := older.Apply(source.Applied(), &command.ChangeACL{Change: acl.Change{SetToken: new(login.Login.WithoutLogin().Redact())}, Checked: true}); err != nil {
		t.Fatal(err)
	}
	if got, want := older.Snapshot().FeedDigest(4), source.Snapshot().FeedDigest(4); got != want {
		t.Errorf("the digest of level 4 is %x, want %x", got, want)
	}
	if hashes := &tablesOf(source.Snapshot()).sums.hashes; hashes[5] == tablesOf(atLevel5(t).Snapshot()).sums.hashes[5] {
		t.Error("the digest of level 5 does not cover the login")
	}
}
