package auth

import (
	"context"

	"muster/catalog/acl"
	"muster/catalog/command"
)

// Applier commits the agent's own writes with the agent's token. A write that is forwarded is authorized by the
// leader's server port. The leader's own writes bypass that port, so they are authorized here.
type Applier struct {
	Node     string
	IsLeader func() bool
	Commit   func(context.Context, command.Command) (command.Result, error)
	Enforcer *Enforcer // nil: ACLs are off
}

// Apply commits a command.
func (a Applier) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	if command.AuthorIn(ctx) == nil {
		ctx = command.WithAuthor(ctx, &command.Author{Agent: a.Node})
	}
	if a.Enforcer != nil && a.IsLeader() {
		if _, known := acl.SecretIn(ctx); !known {
			ctx = acl.WithSecret(ctx, a.Enforcer.Secret(""))
		}
		if err := a.Enforcer.Permit(ctx, c); err != nil {
			return command.Result{}, err
		}
	}
	return a.Commit(ctx, c)
}
