package agent

import (
	"context"
	"log/slog"

	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/config"
)

// buildCloneWatch builds what keeps a cloned client from taking its original's node. Enrolled hosts have their own rules.
func (a *Agent) buildCloneWatch(cfg *config.Config) {
	if cfg.Server || cfg.Enrolment.Renew {
		return
	}
	a.clones = &cluster.CloneWatch{Node: a.node, FormerAddr: a.opts.FormerAddr, Current: a.current}

	if a.opts.Cloned != nil {
		a.copied = true
		a.node.Refusal.Set(a.opts.Cloned, slog.New(slog.DiscardHandler)) // its predecessor has logged it
	}
}

// startsAsClone reports whether the saved catalog shows that this agent is a clone. It then restarts.
func (a *Agent) startsAsClone(ctx context.Context) bool {
	if a.clones == nil || !a.isMember() {
		return false
	}

	err := a.clones.CheckSaved(ctx)
	if err != nil {
		a.restartAsClone(err)
	}
	return err != nil
}

// checkOwner returns an error if another agent runs as this node. This one then restarts.
func (a *Agent) checkOwner(ctx context.Context) error {
	if a.clones == nil {
		return nil
	}

	err := a.clones.Check(ctx)
	if err != nil && ctx.Err() == nil {
		a.restartAsClone(err)
	}
	return err
}

// restartAsClone asks for a successor that only reads. Gossip cannot stop by itself, and a leave would remove the original.
func (a *Agent) restartAsClone(why error) {
	a.node.Refusal.Set(why, a.logs.Logger)
	a.requestMove(Move{Config: *a.config(), Cloned: why})
}

// replaceOriginal restarts a clone as a member once its original has ended.
func (a *Agent) replaceOriginal(ctx context.Context) {
	if a.clones.AwaitVacancy(ctx) {
		a.logs.Warn("the other agent with this node id is gone, so this one takes its place")
		a.restart(*a.config())
	}
}
