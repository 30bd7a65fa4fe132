package state

import (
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

func TestHostTokensAreNotGlobal(t *testing.T) {
	s, n := withACLs(t), 20
	host := enrolment.NewAdmission(enrolment.Host{Key: "k", Node: "n1"}, nil, func() string { n++; return aclID(n) })
	apply(t, s, &command.SetLevel{Level: catalog.Level}, &command.ChangeEnrolment{Admit: host})
	d := s.Snapshot().GlobalACL(acl.Tables{})
	if len(d.Tokens) != 1 || d.Tokens[0].AccessorID != aclID(3) || d.Tokens[0].SecretID != "" || len(d.Policies) != 1 || len(d.Roles) != 1 {
		t.Errorf("%+v", d)
	}
}
