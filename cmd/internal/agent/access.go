package agent

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/cmd/internal/config"
	"muster/consensus/rpc"
	"muster/metrics"
)

// access decides who may do what at an agent with ACLs.
type access struct {
	resolver *acl.Resolver
	settings acl.Config // without tokens, which change
	tokens   *ownTokens
	snapshot func() *state.Snapshot
	// standing is how long ago the tables of this agent were current, and whether it has any. Nil on servers, whose tables are their own.
	standing func() (since time.Duration, loaded bool)
	nodeName func(id string) string // of a member
	older    func(node string) bool
	dns      dnsMemory
	everyone map[acl.Level]*acl.Authorizer // of down_policy; the same each time, so that who waits need not start again
	log      *slog.Logger
	metrics  *metrics.ACL
}

// buildAccess leaves a.access nil when ACLs are off. A client then follows the mode of the servers.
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
		snapshot: func() *state.Snapshot { return a.state.Snapshot() },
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

// config returns the settings with the tokens in use.
func (x *access) config() acl.Config {
	c := x.settings
	c.Tokens = *x.tokens.current()
	return c
}

// Resolve implements httpapi.Resolver: it is that of [acl.Resolver], or what down_policy says while no server tells what has
// become of the tokens.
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

// cutOff returns who everybody is while down_policy decides.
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

// judge returns why whoever a context is on behalf of may not do something, or nil. In report-only mode that is told to the log alone,
// except for tokens and policies: whoever got at those would keep what they took.
func (x *access) judge(ctx context.Context, what string, may func(*state.Snapshot, acl.Caller) error) error {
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

// refused counts and logs a refusal. It returns nil for one that is only reported.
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

// permit returns why whoever a context is on behalf of may not commit a command.
func (x *access) permit(ctx context.Context, c command.Command) error {
	return x.judge(ctx, "write", func(snap *state.Snapshot, who acl.Caller) error {
		return state.AuthorizeAgent(c, snap, who, x.older)
	})
}

// secret is the agent's token for what it does on nobody's behalf.
func (x *access) secret(dc string) string {
	t := x.tokens.current()
	if dc != "" && t.Replication != "" {
		return string(t.Replication)
	}
	return t.ForAgent()
}

// forPort is what the server port asks, nil when ACLs are off.
func (x *access) forPort() *rpc.Access {
	if x == nil {
		return nil
	}
	return &rpc.Access{Mode: x.settings.Mode(), Judge: x.judge, Permit: x.permit, NodeName: x.nodeName}
}

// ownApplier writes what the agent itself has to say, with the permissions that it has. Other servers check that; the leader has to do so here.
type ownApplier struct{ *Agent }

func (a ownApplier) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	if a.access != nil && a.isLeader() {
		if _, known := acl.SecretIn(ctx); !known {
			ctx = acl.WithSecret(ctx, a.access.secret(""))
		}
		if err := a.access.permit(ctx, c); err != nil {
			return command.Result{}, err
		}
	}
	return a.forwarder.Apply(ctx, c)
}
