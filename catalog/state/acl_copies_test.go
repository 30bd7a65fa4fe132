package state

import (
	"bytes"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

// copyOfPolicy returns the command with which a leader copies a policy from dc0.
func copyOfPolicy(version uint64, n int, update bool) *command.CopyACL {
	change := aclPolicy(n, "").Change
	change.SetPolicy.Copied, change.Update = true, update
	return &command.CopyACL{Source: catalog.ACLSource{Version: version, Primary: "dc0"}, Changes: []acl.Change{change}}
}

func TestCopyACL(t *testing.T) {
	s := withACLs(t)
	update, adopt, half := aclPolicy(7, ""), copyOfPolicy(3, 1, true), copyOfPolicy(3, 8, false)
	update.Update, adopt.Adopt, half.Changes = true, true, append(half.Changes, half.Changes...)
	for _, step := range []struct {
		command command.Command
		refusal string
	}{
		{copyOfPolicy(1, 7, false), "need a newer version"},
		{&command.SetLevel{Level: catalog.LevelACLCopies}, ""},
		{command.StartCopying("dc0"), "have just changed"}, // an upgraded cluster is not new
		{copyOfPolicy(2, 7, false), ""},
		{copyOfPolicy(2, 8, false), "have just changed"},
		{copyOfPolicy(3, 1, true), "would replace a row of this datacenter"},
		{half, "already in use"},
		{aclPolicy(8, ""), ""}, // the refused command has left nothing
		{update, "change it in the primary datacenter dc0"},
		{adopt, ""},
		{&command.CopyACL{Source: catalog.ACLSource{Version: 4}}, ""},
		{update, ""},
	} {
		_, err := s.Apply(s.Applied()+1, logged(t, step.command))
		if (err == nil) != (step.refusal == "") || err != nil && !strings.Contains(err.Error(), step.refusal) {
			t.Fatalf("%+v: %v, want %q", step.command, err, step.refusal)
		}
	}
	restored := restoredFrom(t, s).Snapshot()
	for n, want := range map[int]bool{1: true, 7: false, 8: false} {
		if p, _ := restored.ACL().Policy(aclID(n)); p.Copied != want {
			t.Errorf("policy %d is a copy: %v", n, p.Copied)
		}
	}
}

// setPrimary names a primary, and adopts the policy, role and token of withACLs from it.
func setPrimary(t *testing.T, s *State, primary string) {
	t.Helper()
	c := &command.CopyACL{Source: s.Snapshot().ACLSource().Next(), Adopt: true}
	if c.Source.Primary = primary; primary != "" {
		tables := s.Snapshot().ACL()
		policy, _ := tables.Policy(aclID(1))
		role, _ := tables.Role(aclID(2))
		token, _ := tables.Token(aclID(3))
		policy.Copied, role.Copied, token.Copied = true, true, true
		c.Changes = []acl.Change{{SetPolicy: &policy, Update: true}, {SetRole: &role, Update: true}, {SetToken: &token, Update: true}}
	}
	apply(t, s, c)
}

func TestRestoreKeepsThePrimary(t *testing.T) {
	s := withACLs(t)
	initial := acl.InitialToken("root", acl.Fresh{ID: aclID(9)})
	apply(t, s, &command.SetLevel{Level: catalog.LevelACLCopies}, &command.ChangeACL{Change: initial})
	for _, primary := range []string{"dc0", ""} {
		saved := persistedBytes(t, s)
		setPrimary(t, s, primary)
		var merged bytes.Buffer
		if err := s.Snapshot().CarryEnrolment(&merged, bytes.NewReader(saved), s.Applied()); err != nil {
			t.Fatal(err)
		}
		restored := New()
		if err := restored.Restore(&merged); err != nil {
			t.Fatal(err)
		}
		snap := restored.Snapshot()
		if source := snap.ACLSource(); !source.EverCopied() || source.Primary != primary {
			t.Errorf("the source is %+v, want %q", source, primary)
		}
		for row, want := range map[acl.Change]bool{{DeletePolicy: aclID(1)}: true, {DeleteRole: aclID(2)}: true, {DeleteToken: aclID(3)}: true, {DeleteToken: aclID(9)}: false} {
			if exists, copied := snap.ACL().Target(row); !exists || copied != want {
				t.Errorf("with the primary %q, %+v exists: %v, as a copy: %v", primary, row, exists, copied)
			}
		}
	}
}

func TestDeletedMethodRevokesCopiesOfFormerSecondary(t *testing.T) {
	s := withACLs(t)
	apply(t, s, &command.SetLevel{Level: catalog.Level})
	login := acl.Token{AccessorID: aclID(8), SecretID: aclID(9), AuthMethod: "ci", Copied: true}
	apply(t, s, &command.CopyACL{Source: s.Snapshot().ACLSource().Next(), Changes: []acl.Change{{SetToken: &login}}})
	for _, primary := range []string{"dc0", ""} {
		setPrimary(t, s, primary)
		method := &acl.StoredMethod{Method: acl.AuthMethod{Name: "CI", Config: new(acl.JWTConfig)}}
		apply(t, s, &command.ChangeLogins{SetMethod: method}, &command.ChangeLogins{DeleteMethod: "ci"})
		if _, stays := s.Snapshot().ACL().Token(login.AccessorID); stays != (primary != "") {
			t.Errorf("with the primary %q, the token stays: %v", primary, stays)
		}
	}
}

func TestHostTokensAreNotGlobal(t *testing.T) {
	s, n := withACLs(t), 20
	host := enrolment.NewAdmission(enrolment.Host{Key: "k", Node: "n1"}, nil, func() string { n++; return aclID(n) })
	apply(t, s, &command.SetLevel{Level: catalog.Level}, &command.ChangeEnrolment{Admit: host})
	d := s.Snapshot().GlobalACL(acl.Tables{})
	if len(d.Tokens) != 1 || d.Tokens[0].AccessorID != aclID(3) || d.Tokens[0].SecretID != "" || len(d.Policies) != 1 || len(d.Roles) != 1 {
		t.Errorf("%+v", d)
	}
}
