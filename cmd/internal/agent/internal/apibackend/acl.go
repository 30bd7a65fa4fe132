package apibackend

import (
	"context"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi"
	"muster/catalog/local"
	"muster/cmd/internal/agent/internal/auth"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/consensus/rpc"
	"muster/metrics"
)

// bootstrapResetFile is where an operator writes the reset index on the leader to allow another bootstrap, as in Consul.
const bootstrapResetFile = "acl-bootstrap-reset"

// ACL returns the HTTP API's ACL dependencies for an agent with ACLs enabled.
func ACL(x *auth.Enforcer, node *cluster.Node, store *local.Store, m *metrics.ACL) *httpapi.ACL {
	cfg := node.Config()
	return &httpapi.ACL{
		Resolver:     x,
		Config:       x.Config,
		ResetFile:    datadir.Path(cfg.DataDir, bootstrapResetFile),
		OlderServers: node.ServersWithoutACL,
		ReportOnly:   func() bool { return cfg.ACL.ReportOnly },
		Refused:      countRefusals(m),
		SetToken: func(kind, secret string) error {
			err := x.SetToken(kind, secret)
			if err == nil {
				store.SyncNow() // refused registrations may be allowed now
			}
			return err
		},
	}
}

// AnnouncedACL is like [ACL], for a client whose own ACLs are off.
func AnnouncedACL(x *auth.Announced, m *metrics.ACL) *httpapi.ACL {
	return &httpapi.ACL{
		Announced:  x.Mode,
		Resolver:   x,
		Refused:    countRefusals(m),
		Config:     func() acl.Config { return x.Mode().Config() },
		ReportOnly: func() bool { return x.Mode().ReportOnly },
	}
}

func countRefusals(m *metrics.ACL) func(httpapi.Refusal) {
	return func(r httpapi.Refusal) { m.Refused(r.What, r.Level, r.Reported) }
}

// ResolveAtServer resolves a secret on a server while a client has no change feed. This breaks a cycle: the feed needs the
// agent's token, and setting that token needs a resolved token.
func ResolveAtServer(ctx context.Context, x *auth.Enforcer, node *cluster.Node, forwarder *rpc.Forwarder, secret string) (acl.Caller, error) {
	if node.IsServed() && node.Ready() {
		return acl.Caller{}, catalog.Errorf(catalog.Unavailable, "tokens are resolved locally while the change feed is connected")
	}
	token, err := forwarder.Token(ctx, secret)
	if err != nil {
		return acl.Caller{}, err
	}
	return x.ResolveExpanded(token)
}
