package auth

import (
	"log/slog"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
)

// serverNode has a catalog.
type serverNode struct {
	fakeNode
	store *state.State
}

func (n serverNode) Snapshot() *state.Snapshot { return n.store.Snapshot() }

func TestLinkedDatacenterGetsNoToken(t *testing.T) {
	store := state.New()
	for _, c := range []command.Command{
		&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
		&command.ChangeEnrolment{SetTrust: &enrolment.Trust{
			Generation: 1, Signer: enrolment.Authority{Cert: "cert", Key: "key"},
			Links: []enrolment.Link{{Datacenter: "linked"}, {Datacenter: "revoked", Revoked: true}},
		}},
	} {
		if _, err := store.Apply(store.Applied()+1, c); err != nil {
			t.Fatal(err)
		}
	}
	settings := acl.DefaultConfig()
	settings.Enabled, settings.Tokens = true, acl.AgentTokens{Agent: "agent", Replication: "replication"}
	x := NewEnforcer(Config{ACL: settings, Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Node: serverNode{store: store}})
	for dc, want := range map[string]string{"": "agent", "other": "replication", "linked": "", "revoked": ""} {
		if got := x.SecretFor(dc); got != want {
			t.Errorf("the datacenter %q gets %q, want %q", dc, got, want)
		}
	}
}
