package aclcopy

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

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
