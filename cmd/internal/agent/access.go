package agent

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/cmd/internal/config"
	"muster/consensus/rpc"
	"muster/metrics"
)

// Enforcer authorizes requests on an agent that has ACLs enabled. It is safe for concurrent use.
type access struct {
	resolver *acl.Resolver
	settings acl.Config // its tokens are not used, because they change
	tokens   *ownTokens
	snapshot func() *catalog.Snapshot
	// viewAge returns the age of this agent's ACL tables, and whether it has any. It is nil on servers.
	standing func() (since time.Duration, loaded bool)
	nodeName func(id string) string // of a gossip member
	older    func(node string) bool
	dns      dnsMemory
	everyone map[acl.Level]*acl.Authorizer // for down_policy; the pointers are stable, so blocking queries need not restart
	log      *slog.Logger
	metrics  *metrics.ACL
}

// buildACL sets a.acl if ACLs are enabled. Otherwise a client applies the mode that the servers announce.
func (a *Agent) buildAccess(cfg *config.Config) {
	log := a.logs.With("component", "acl")
	if !cfg.ACL.Enabled {
		if !cfg.Server {
			a.announced = newAnnouncedACL(cfg.Datacenter, under(cfg.DataDir, modeFile), log)
		}
		return
	}
	file := ""
	if cfg.ACL.EnableTokenPersistence {
		file = under(cfg.DataDir, tokensFile)
	}
	a.access = &access{
		resolver: acl.NewResolver(cfg.Datacenter, cfg.ACL.Fallback()), settings: cfg.ACL,
		tokens:   newOwnTokens(cfg.ACL.Tokens, file, log),
		snapshot: func() *catalog.Snapshot { return a.state.Snapshot() },
		nodeName: a.nameOf, older: a.runsOlderRelease,
		everyone: map[acl.Level]*acl.Authorizer{acl.Deny: acl.Compile(acl.Deny), acl.Write: acl.Compile(acl.Write)},
		log:      log, metrics: a.metrics.ACL,
	}
	if !cfg.Server {
		a.access.standing = func() (time.Duration, bool) {
			s := a.view.Status()
			return s.Age, s.Ready
		}
	}
}

// Config returns the ACL settings with the tokens currently in use.
func (x *access) config() acl.Config {
	c := x.settings
	c.Tokens = *x.tokens.current()
	return c
}

// Resolve implements httpapi.Resolver. While the servers are unreachable, down_policy decides instead of the token.
func (x *access) Resolve(t acl.Tables, secret string, now time.Time) (acl.Caller, error) {
	if who, cutOff := x.cutOff(); cutOff {
		return who, nil
	}
	return x.resolver.Resolve(t, secret, now)
}

// ResolveHash implements httpapi.Resolver.
func (x *access) ResolveHash(t acl.Tables, hash acl.SecretHash, now time.Time) (acl.Caller, error) {
	if who, cutOff := x.cutOff(); cutOff {
		return who, nil
	}
	return x.resolver.ResolveHash(t, hash, now)
}

// downCaller returns the identity of every caller while down_policy applies.
func (x *access) cutOff() (who acl.Caller, is bool) {
	if x.standing == nil {
		return acl.Caller{}, false
	}
	everybody, byCopy := x.settings.CutOff(x.standing())
	if byCopy {
		return acl.Caller{}, false
	}
	return acl.Caller{AccessorID: acl.DownPolicyID, Authorizer: x.everyone[everybody]}, true
}

// authorize checks an action for the token in ctx. In report-only mode a refusal is only logged, except for tokens and
// policies: access to those would outlast the mode.
func (x *access) judge(ctx context.Context, what string, may func(*catalog.Snapshot, acl.Caller) error) error {
	snap := x.snapshot()
	secret, _ := acl.SecretIn(ctx)
	who, err := x.Resolve(snap.ACL(), secret, time.Now())
	if err != nil {
		if err = x.refused(what, err); err == nil {
			who, err = x.Resolve(snap.ACL(), "", time.Now())
		}
	}
	if err != nil {
		return err
	}
	return x.refused(what, may(snap, who))
}

// refused counts and logs a refusal. It returns nil if the refusal is only reported.
func (x *access) refused(what string, err error) error {
	if err == nil {
		return nil
	}
	r, ok := acl.RefusalOf(err, x.settings.ReportOnly)
	if !ok {
		return err
	}
	x.metrics.Refused(r.What, r.Level, r.Reported)
	x.log.Info("request of an agent lacks a permission", "request", what, "let_through", r.Reported, "error", err, "reason", r.Reason)
	if r.Reported {
		return nil
	}
	return catalog.Errorf(catalog.Denied, "%w", err)
}

// Permit returns an error unless the token in ctx may commit the command.
func (x *access) permit(ctx context.Context, c catalog.Command) error {
	return x.judge(ctx, "write", func(snap *catalog.Snapshot, who acl.Caller) error {
		return catalog.PermitAgent(c, snap, who, x.older)
	})
}

// Secret returns the token for the agent's own requests. dc names a remote datacenter, or is empty for the local one.
func (x *access) secret(dc string) string {
	t := x.tokens.current()
	if dc != "" && t.Replication != "" {
		return string(t.Replication)
	}
	return t.ForAgent()
}

// RPCAccess returns the checks for the server port. It returns nil if x is nil, which means that ACLs are off.
func (x *access) forPort() *rpc.Access {
	if x == nil {
		return nil
	}
	return &rpc.Access{Mode: x.settings.Mode(), Judge: x.judge, Permit: x.permit, NodeName: x.nodeName}
}

// agentApplier commits the agent's own writes with the agent's token. A write that is forwarded is authorized by the
// leader's server port. The leader's own writes bypass that port, so they are authorized here.
type ownApplier struct{ *Agent }

func (a ownApplier) Apply(ctx context.Context, c catalog.Command) (catalog.Result, error) {
	if a.access != nil && a.isLeader() {
		if _, known := acl.SecretIn(ctx); !known {
			ctx = acl.WithSecret(ctx, a.access.secret(""))
		}
		if err := a.access.permit(ctx, c); err != nil {
			return catalog.Result{}, err
		}
	}
	return a.forwarder.Apply(ctx, c)
}
