package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/internal/rowstream"
	_ "muster/contrib/testkit/testseed"
)

var noon = time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)

func aclID(n int) string     { return fmt.Sprintf("10000000-0000-4000-8000-%012d", n) }
func aclSecret(n int) string { return fmt.Sprintf("5ec4e700-0000-4000-8000-%012d", n) }

func aclPolicy(n int, rules string) *command.ChangeACL {
	return &command.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{ID: aclID(n), Name: fmt.Sprint("p", n), Rules: rules}}}
}

func aclToken(n int, policies ...int) *command.ChangeACL {
	token := &acl.Token{AccessorID: aclID(n), SecretID: aclSecret(n), CreateTime: noon}
	for _, p := range policies {
		token.Policies = append(token.Policies, acl.Link{ID: aclID(p)})
	}
	return &command.ChangeACL{Change: acl.Change{SetToken: token}}
}

// withACLs returns a state with a token, a policy and a role.
func withACLs(t *testing.T) *State {
	t.Helper()
	s := New()
	for _, c := range []command.Command{
		&command.SetLevel{Level: catalog.LevelACL, Lineage: catalog.Lineage{1}},
		aclPolicy(1, `key_prefix "" { policy = "read" }`),
		&command.ChangeACL{Change: acl.Change{SetRole: &acl.Role{ID: aclID(2), Name: "r", Grants: acl.Grants{Policies: []acl.Link{{ID: aclID(1)}}}}}},
		aclToken(3, 1),
	} {
		apply(t, s, c)
	}
	return s
}

// Below level 2, no ACL change reaches the rows, the followers or the snapshots.
func TestACLLevel(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelACL - 1, Lineage: catalog.Lineage{1}})
	before := persistedBytes(t, s)
	_, err := s.Apply(s.Applied()+1, aclToken(3))
	if catalog.CodeOf(err) != catalog.Unavailable || s.Snapshot().ACLIndex() != 0 {
		t.Errorf("at level %d: %v", catalog.LevelACL-1, err)
	}
	if steps, _, _ := s.Changes().Since(1); len(steps) > 0 {
		t.Error("a refused change is in the change log")
	}
	if after := persistedBytes(t, s); len(after) != len(before) {
		t.Error("the snapshot has rows that older servers cannot read")
	}
	apply(t, s, &command.SetLevel{Level: catalog.LevelACL, Lineage: catalog.Lineage{1}})
	apply(t, s, aclToken(3))
	if s.Snapshot().ACLIndex() != s.Applied() {
		t.Errorf("at level %d nothing changes", catalog.LevelACL)
	}
}

func TestACLErrorsKeepTheirCodes(t *testing.T) {
	s := withACLs(t)
	for _, tt := range []struct {
		command command.Command
		code    catalog.Code
	}{
		{aclToken(3), catalog.Conflict},
		{&command.ChangeACL{Change: acl.Change{DeleteToken: aclID(9)}}, catalog.NotFound},
		{&command.ChangeACL{Change: acl.Change{DeletePolicy: acl.GlobalManagementID}}, catalog.Invalid},
		{&command.ChangeACL{}, catalog.Invalid},
	} {
		data, err := command.Encode(tt.command)
		if err != nil {
			t.Fatal(err)
		}
		decoded, err := command.Decode(data)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Apply(s.Applied()+1, decoded); catalog.CodeOf(err) != tt.code {
			t.Errorf("%s: %v, want %s", data, err, tt.code)
		}
	}
}

// Each list has its own index, which moves with what the list shows.
func TestACLQueryIndexes(t *testing.T) {
	s := withACLs(t)
	for _, tt := range []struct {
		command command.Command
		moved   string
	}{
		{aclToken(5), "tokens"},
		{aclPolicy(6, ""), "tokens policies roles"},
		{&command.SetKey{Key: []byte("k")}, ""},
		{&command.ChangeACL{Change: acl.Change{DeletePolicy: aclID(1)}}, "tokens policies roles"},
		{&command.ChangeACL{Change: acl.Change{DeleteRole: aclID(2)}}, "tokens roles"},
	} {
		now := s.Snapshot()
		queryIndexes := []QueryIndex{now.TokensIndex(), now.PoliciesIndex(), now.RolesIndex()}
		apply(t, s, tt.command)
		now = s.Snapshot()
		var moved []string
		for i, m := range []QueryIndex{now.TokensIndex(), now.PoliciesIndex(), now.RolesIndex()} {
			if m.Index == s.Applied() {
				moved = append(moved, []string{"tokens", "policies", "roles"}[i])
				if !fired(queryIndexes[i].Changed) {
					t.Errorf("%T does not fire the watch on %s", tt.command, moved[len(moved)-1])
				}
			}
		}
		if got := strings.Join(moved, " "); got != tt.moved {
			t.Errorf("%+v moves %q, want %q", tt.command, got, tt.moved)
		}
	}
}

// A restore brings back the snapshot's tokens, even deleted ones, and removes all others.
func TestRestoreACL(t *testing.T) {
	s := withACLs(t)
	saved := persistedBytes(t, s)
	apply(t, s, &command.ChangeACL{Change: acl.Change{DeleteToken: aclID(3)}})
	apply(t, s, aclToken(4))
	queryIndex := s.Snapshot().TokensIndex()
	index := s.Applied() + 10
	if err := s.RestoreAt(bytes.NewReader(saved), index); err != nil {
		t.Fatal(err)
	}
	now := s.Snapshot()
	token, has := now.ACL().Token(aclID(3))
	if _, later := now.ACL().Token(aclID(4)); !has || later || token.SecretID != aclSecret(3) || token.ModifyIndex != 4 || len(token.Policies) != 1 {
		t.Errorf("restored %#v, %v, and a later one: %v", token, has, later)
	}
	if !fired(queryIndex.Changed) || now.TokensIndex().Index != index || now.ACLIndex() != index {
		t.Errorf("the list is at %d, the restore at %d", now.TokensIndex().Index, index)
	}
	if err := s.RestoreAt(bytes.NewReader(persistedBytes(t, New())), index+1); err != nil {
		t.Fatal(err)
	}
	now = s.Snapshot()
	if _, has := now.ACL().Token(acl.AnonymousID); !has || now.ACLIndex() != 0 || now.TokensIndex().Index != index+1 {
		t.Errorf("a snapshot without ACLs leaves index %d, the anonymous token: %v", now.TokensIndex().Index, has)
	}
}

// One follower knows ACLs, and the other is of an older release.
func TestFollowACL(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelACL, Lineage: catalog.Lineage{1}})
	changes := s.Changes()
	current, older := New(), New()
	for _, c := range []command.Command{
		instance("n1", "10.0.0.1", "web1", "web"),
		aclPolicy(1, `key_prefix "" { policy = "read" }`),
		&command.Once{ID: [16]byte{1}, Command: aclToken(3, 1)},
		&command.Batch{Commands: []command.Command{aclToken(4, 1), &command.Deregister{Node: "n1", ServiceID: "web1"}, aclToken(4), aclToken(5)}},
		&command.ChangeACL{Change: acl.InitialToken("root", acl.Fresh{ID: aclID(6), Now: noon})},
		&command.ChangeACL{Change: acl.InitialToken("root", acl.Fresh{ID: aclID(7), Now: noon})}, // changes nothing
		&command.ChangeACL{Change: acl.Change{DeletePolicy: aclID(1)}},
		&command.ChangeACL{Change: acl.Change{DeleteToken: aclID(5)}},
	} {
		apply(t, s, c)
	}
	list, head, ok := changes.Since(0)
	if !ok || len(list) != 7 {
		t.Fatalf("%d steps, %v", len(list), ok)
	}
	feed := func(to *State, list []*Change) {
		for _, c := range list {
			data, err := c.Encode()
			if err != nil || bytes.Contains(data, []byte("5ec4e700")) || bytes.Contains(data, []byte("root")) {
				t.Errorf("a step with a secret: %s, %v", data, err)
			}
			command, err := command.Decode(data)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := to.Apply(c.Index, command); err != nil {
				t.Error(err)
			}
			if to == older && bytes.Contains(data, []byte("SetToken")) {
				t.Errorf("an older version gets %s", data)
			}
		}
		to.Advance(head)
	}
	feed(current, list)
	feed(older, ForLevel(list, catalog.LevelACL-1))

	rowsOf := func(r *rowstream.Stream) []byte {
		defer r.Close()
		var b bytes.Buffer
		if err := r.Copy(&b); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	for _, tt := range []struct {
		name     string
		follower *State
		rows     []byte
		kinds    bool
	}{{"current", current, rowsOf(s.Changes().Rows()), true}, {"older", older, rowsOf(s.Changes().RowsForLevel(catalog.LevelACL - 1)), false}} {
		// Followers that got only changes lack the lineage, which was set earlier.
		tt.follower.Apply(head, &command.SetLineage{Lineage: catalog.Lineage{1}})
		if !bytes.Equal(discovery(t, tt.follower.Snapshot()), tt.rows) {
			t.Errorf("%s: the copy is\n%q, the rows are\n%q", tt.name, discovery(t, tt.follower.Snapshot()), tt.rows)
		}
		var kinds []string
		if _, err := Inspect(bytes.NewReader(tt.rows), func(r Row) { kinds = append(kinds, r.Kind.String()) }); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(kinds, "ACL tokens") != tt.kinds || bytes.Contains(tt.rows, []byte("acl/")) != tt.kinds || bytes.Contains(tt.rows, []byte("5ec4e700")) {
			t.Errorf("%s: rows of %q", tt.name, kinds)
		}
	}
	who, err := acl.NewResolver("dc1", acl.Deny).Resolve(current.Snapshot().ACL(), "root", noon)
	if err != nil || who.Require(acl.ACL, acl.Write, "") != nil || current.Snapshot().ACLIndex() != s.Snapshot().ACLIndex() {
		t.Errorf("the copy does not know the token: %+v, %v", who, err)
	}
}

// drawACL draws changes to a few rows. Many of them fail.
func drawACL(t *rapid.T) *command.ChangeACL {
	id := func(name string) int { return rapid.IntRange(1, 4).Draw(t, name) }
	var c *command.ChangeACL
	switch rapid.IntRange(0, 6).Draw(t, "change") {
	case 0, 1:
		c = aclToken(id("token"), id("policy"))
		c.SetToken.Roles = []acl.Link{{ID: aclID(id("role"))}}[:rapid.IntRange(0, 1).Draw(t, "roles")]
	case 2:
		c = aclPolicy(id("policy"), `acl = "read"`)
	case 3:
		c = &command.ChangeACL{Change: acl.Change{SetRole: &acl.Role{ID: aclID(id("role")), Name: fmt.Sprint("r", id("name"))}}}
	case 4:
		return &command.ChangeACL{Change: acl.Change{DeleteToken: aclID(id("token"))}}
	case 5:
		return &command.ChangeACL{Change: acl.Change{DeletePolicy: aclID(id("policy"))}}
	default:
		return &command.ChangeACL{Change: acl.Change{DeleteRole: aclID(id("role"))}}
	}
	c.Update = rapid.Bool().Draw(t, "update")
	return c
}

// Followers and restored states have the same ACL rows as their source. Restored states have the same digest too.
func TestACLCopiesAreEqual(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		source := New()
		_, _ = source.Apply(1, &command.SetLevel{Level: catalog.LevelACL, Lineage: catalog.Lineage{1}})
		all := func(s *State) []byte {
			var b bytes.Buffer
			if err := s.Snapshot().Persist(&b); err != nil {
				t.Fatal(err)
			}
			return b.Bytes()
		}
		f := &follower{source: source, follower: New(), changes: source.Changes()}
		f.follower.Apply(1, &command.SetLineage{Lineage: catalog.Lineage{1}})
		for range rapid.IntRange(1, 60).Draw(t, "changes") {
			_, _ = source.Apply(source.Applied()+1, drawACL(t))
			if rapid.IntRange(0, 3).Draw(t, "look") > 0 {
				continue
			}
			f.catchUp(t)
			if got, want := discovery(t, f.follower.Snapshot()), discovery(t, source.Snapshot()); !bytes.Equal(got, want) {
				t.Fatalf("the copy is\n%q, want\n%q", got, want)
			}
			again := New()
			if err := again.Restore(bytes.NewReader(all(source))); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(all(again), all(source)) {
				t.Fatal("a snapshot brings back other rows")
			}
			if got, want := digestOf(t, again, source.Applied()), digestOf(t, source, source.Applied()); got != want {
				t.Fatalf("the digest is %v after a restore, and %v before", got, want)
			}
		}
	})
}
