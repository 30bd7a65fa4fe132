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

// bootstrapReset is where an operator of the leader writes the reset index to allow one more bootstrap, as with Consul.
const bootstrapReset = "acl-bootstrap-reset"

// aclDeps is what the HTTP API needs to ask who may do what.
func (a *Agent) aclDeps(cfg *config.Config) *httpapi.ACL {
	deps := &httpapi.ACL{
		Resolver: a.access, Config: a.access.config, ResetFile: under(cfg.DataDir, bootstrapReset), OlderServers: a.olderServers,
		ReportOnly: func() bool { return cfg.ACL.ReportOnly },
		Refused:    a.countRefusal,
		SetToken: func(kind, secret string) error {
			err := a.access.tokens.replace(kind, secret)
			if err == nil {
				a.store.Hasten() // what was refused may be allowed now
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

// askAboutToken resolves a secret at a server while this client has no feed. A feed needs the agent's token, and setting that needs a token.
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

// runsOlderRelease reports whether a node has a running agent that does not tell its ACL mode.
func (a *Agent) runsOlderRelease(node string) bool {
	return slices.ContainsFunc(a.lan.Members(), func(m gossip.Member) bool {
		return catalog.EqualFold(m.Name, node) && m.Status == gossip.Alive && m.Tags[api.TagACL] == ""
	})
}

// olderServers names the servers of this datacenter that do not know ACLs yet.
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

// ownTokens returns the agent's tokens for what it registers, nil when ACLs are off.
func (a *Agent) ownTokens() func() acl.AgentTokens {
	if a.access == nil {
		return nil
	}
	return func() acl.AgentTokens { return *a.access.tokens.current() }
}
