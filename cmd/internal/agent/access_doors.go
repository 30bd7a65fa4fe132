package agent

import (
	"context"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

// bootstrapResetFile is where an operator writes the reset index on the leader to allow another bootstrap, as in
// Consul.
const bootstrapReset = "acl-bootstrap-reset"

// ACL returns the HTTP API's ACL dependencies for an agent with ACLs enabled.
func (a *Agent) aclDeps(cfg *config.Config) *httpapi.ACL {
	deps := &httpapi.ACL{
		Resolver: a.access, Config: a.access.config, ResetFile: under(cfg.DataDir, bootstrapReset), OlderServers: a.olderServers,
		ReportOnly: func() bool { return cfg.ACL.ReportOnly },
		Refused:    a.countRefusal,
		SetToken: func(kind, secret string) error {
			err := a.access.tokens.replace(kind, secret)
			if err == nil {
				a.store.Hasten() // refused registrations may be allowed now
			}
			return err
		},
	}
	if !cfg.Server {
		deps.AskServer = a.askAboutToken
	}
	return deps
}

func (a *Agent) countRefusal(r httpapi.Refusal) { a.metrics.ACL.Refused(r.What, r.Level, r.Reported) }

// resolveAtServer resolves a secret on a server while this client has no change feed. This breaks a cycle: the feed
// needs the agent's token, and setting that token needs a resolved token.
func (a *Agent) askAboutToken(ctx context.Context, secret string) (acl.Caller, error) {
	if s := a.view.Status(); s.Connected && s.Ready {
		return acl.Caller{}, catalog.Errorf(catalog.Unavailable, "no server is asked: the feed brings the tokens")
	}
	token, err := a.forwarder.Token(ctx, secret)
	if err != nil {
		return acl.Caller{}, err
	}
	return a.access.resolver.ResolveExpanded(token)
}

// RunsOlderRelease reports whether a node has a live agent that does not publish its ACL mode.
func (a *Agent) runsOlderRelease(node string) bool {
	return slices.ContainsFunc(a.lan.Members(), func(m gossip.Member) bool {
		return catalog.EqualFold(m.Name, node) && m.Status == gossip.Alive && m.Tags[api.TagACL] == ""
	})
}

// ServersWithoutACL returns the sorted names of the local servers whose release has no ACLs.
func (a *Agent) olderServers() []string {
	var out []string
	for _, m := range a.lan.Members() {
		if m.Server && m.Status != gossip.Left && !catalog.KnowsACL(m.Level) {
			out = append(out, m.Name)
		}
	}
	slices.Sort(out)
	return out
}

func (a *Agent) ownTokens() func() acl.AgentTokens {
	if a.access == nil {
		return nil
	}
	return func() acl.AgentTokens { return *a.access.tokens.current() }
}
