package agent

import (
	"context"
	"time"

	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/local"
	"muster/catalog/state"
	"muster/cmd/internal/agent/internal/auth"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/config"
)

// buildACL sets a.enforcer if ACLs are enabled. Otherwise a client applies the mode that the servers announce.
func (a *Agent) buildACL(cfg *config.Config) {
	log := a.logs.With("component", "acl")
	if !cfg.ACL.Enabled {
		if !cfg.Server {
			a.announced = auth.NewAnnounced(cfg.Datacenter, cfg.DataDir, log)
		}
		return
	}
	c := auth.Config{
		ACL:          cfg.ACL,
		Datacenter:   cfg.Datacenter,
		DataDir:      cfg.DataDir,
		Snapshot:     func() *state.Snapshot { return a.node.State.Snapshot() }, // the state is built later
		NodeName:     a.node.NameOf,
		OlderRelease: a.node.RunsOlderRelease,
		Logger:       log,
		Metrics:      a.metrics.ACL,
	}
	if cfg.Server {
		c.CaughtUp = func() bool { return a.node.Replica.Ready() }
	} else {
		c.ViewAge = func() (time.Duration, bool) {
			s := a.node.View.Status()
			return s.Age, s.Ready
		}
	}
	a.enforcer = auth.NewEnforcer(c)
}

// syncACLs returns the ACLs for the syncer, or nil if they are off.
func (a *Agent) syncACLs() local.ACLs {
	if a.enforcer == nil {
		return nil
	}
	return a.enforcer
}

// visibleToCheck returns the catalog as the token of a check may read it.
func (a *Agent) visibleToCheck(snap *state.Snapshot, checkID string) *state.Snapshot {
	switch {
	case a.enforcer != nil:
		return a.enforcer.Visible(snap, a.store.ReadToken(checkID, a.enforcer.Tokens()))
	case a.announced != nil:
		return a.announced.Visible(snap)
	}
	return snap
}

// agentApplier commits the agent's own writes with the agent's token. A write that is forwarded is authorized by the
// leader's server port. The leader's own writes bypass that port, so they are authorized here.
type agentApplier struct {
	node     *cluster.Node
	enforcer *auth.Enforcer // nil: ACLs are off
}

func (a agentApplier) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	if command.AuthorIn(ctx) == nil {
		ctx = command.WithAuthor(ctx, &command.Author{Agent: a.node.Config().NodeName})
	}
	if a.enforcer != nil && a.node.IsLeader() {
		if _, known := acl.SecretIn(ctx); !known {
			ctx = acl.WithSecret(ctx, a.enforcer.Secret(""))
		}
		if err := a.enforcer.Permit(ctx, c); err != nil {
			return command.Result{}, err
		}
	}
	return a.node.Forwarder.Apply(ctx, c)
}
