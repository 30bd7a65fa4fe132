package aclcopy

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/rpc"
)

// loneServer commits at once.
type loneServer struct{ state *state.State }

func (s loneServer) Apply(_ context.Context, c command.Command) (command.Result, error) {
	return s.state.Apply(s.state.Applied()+1, c)
}

// primaryFunc sends one message.
type primaryFunc func() rpc.ACLMessage

func (f primaryFunc) FollowACL(_ context.Context, _ string, receive func(rpc.ACLMessage) error) error {
	return receive(f())
}

func (f primaryFunc) ACLIndex(context.Context, string, string) (uint64, error) { return f().Index, nil }

const (
	rootID     = "10000000-0000-0000-0000-000000000001"
	rootSecret = "20000000-0000-0000-0000-000000000001"
)

// withRoot is a primary's first version. It has the management token that dc2's files name too.
func withRoot() rpc.ACLMessage {
	root := acl.InitialToken(rootSecret, acl.Fresh{ID: rootID}).SetToken.Redact()
	return rpc.ACLMessage{Lineage: catalog.Lineage{1}, Index: 1, Delta: acl.Delta{Tokens: []acl.Token{root}}}
}

// newSecondary returns the copier of dc2, which has copied withRoot from dc1.
func newSecondary(t *testing.T) *Copier {
	server := loneServer{state.New()}
	if _, err := server.Apply(t.Context(), &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{2}}); err != nil {
		t.Fatal(err)
	}
	c := &Copier{
		Datacenter: "dc2", Snapshot: server.state.Snapshot, Raft: server, Primary: primaryFunc(withRoot), Logger: slog.New(slog.DiscardHandler),
		Config: func() acl.Config { return acl.Config{Tokens: acl.AgentTokens{InitialManagement: rootSecret}} },
	}
	if c.InitialManagement() != rootSecret {
		t.Error("a datacenter without a primary creates no management token")
	}
	setPrimary(t, c, "dc1")
	return c
}

func setPrimary(t *testing.T, c *Copier, primary string) {
	t.Helper()
	if out, err := c.SetPrimary(t.Context(), api.ACLPrimaryRequest{Primary: primary, Force: true}); err != nil || !out.Done {
		t.Fatalf("%+v, %v", out, err)
	}
}

func TestFormerSecondaryCreatesNoManagementToken(t *testing.T) {
	c := newSecondary(t)
	for _, primary := range []string{"dc1", "dc2", "dc2"} {
		if setPrimary(t, c, primary); c.InitialManagement() != "" {
			t.Errorf("with the primary %s, the leader creates the token", primary)
		}
	}
}

func TestRevocationDuringSetPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSecondary(t)
		c.Primary = primaryFunc(func() rpc.ACLMessage {
			go func() {
				if err := c.catchUp(t.Context(), "dc1", version{lineage: catalog.Lineage{1}, index: 2}, new(comparison)); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
			return withRoot()
		})
		setPrimary(t, c, "dc1")
		synctest.Wait()
		if c.Snapshot().ACL().HasSecret(rootSecret) {
			t.Error("the revoked token is back")
		}
	})
}

// The primary starts from an old copy of its data directory, in which a revoked token is still valid.
func TestPauseLastsUntilAnOperatorEndsIt(t *testing.T) {
	c, last, began := newSecondary(t), new(comparison), time.Now()
	receive := func(index uint64, hasRoot bool) error {
		m := withRoot()
		if m.Index = index; !hasRoot {
			m.Delta = acl.Delta{}
		}
		c.Primary = primaryFunc(func() rpc.ACLMessage { return m })
		v, err := version{}.with(m)
		if err != nil {
			t.Fatal(err)
		}
		v.received = began
		return c.catchUp(t.Context(), "dc1", v, last)
	}
	for _, step := range []struct {
		name            string
		index           uint64
		hasRoot, pauses bool
	}{
		{"the revocation", 5, false, false},
		{"one late version", 1, true, true},
		{"a later change", 6, false, false},
		{"the restore", 1, true, true},
		{"a heartbeat", 1, true, true},
		{"the index passes that of the copies", 9, true, true},
	} {
		began = began.Add(pauseEvidence)
		if err := receive(step.index, step.hasRoot); (err != nil) != step.pauses || c.Snapshot().ACL().HasSecret(rootSecret) {
			t.Fatalf("%s: error %v, the revoked token works: %v", step.name, err, c.Snapshot().ACL().HasSecret(rootSecret))
		}
	}
	if out, err := c.SetPrimary(t.Context(), api.ACLPrimaryRequest{Primary: "dc1"}); err != nil || out.Done || len(out.Added) != 1 {
		t.Errorf("without Force: %+v, %v", out, err)
	}
	setPrimary(t, c, "dc1")
	if err := receive(10, false); err != nil || c.Snapshot().ACL().HasSecret(rootSecret) {
		t.Errorf("a revocation after the pause has not arrived: %v", err)
	}
}

func TestLeavingAWorkingPrimaryNeedsForce(t *testing.T) {
	c := newSecondary(t)
	c.progress = progress{primary: "dc1", success: time.Now()}
	if out, err := c.SetPrimary(t.Context(), api.ACLPrimaryRequest{Primary: "dc2"}); err != nil || out.Done || out.Abandons != "dc1" {
		t.Errorf("%+v, %v", out, err)
	}
}
