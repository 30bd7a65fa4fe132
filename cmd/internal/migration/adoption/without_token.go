package adoption

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/internal/config"
)

// AboutRequestsWithoutToken is the subject of findings about programs that send no token.
const AboutRequestsWithoutToken = "acl.tokens.default"

// usualRequests are the kinds of request that programs send to their agent. The name is one that no policy mentions, so
// the answers show what holds in general.
func usualRequests() (kinds []client.Access) {
	for _, resource := range []string{"key", "session", "service", "node", "event", "query"} {
		for _, level := range []string{"read", "write"} {
			kinds = append(kinds, client.Access{Resource: resource, Segment: "any-other-name", Access: level})
		}
	}
	return kinds
}

// AllowedWithoutToken returns the kinds of request that an agent allows, such as "key:write". The client must send no token.
//
// Only the running agent knows that, because it depends on the servers' settings and on tokens that are not in any file.
func AllowedWithoutToken(ctx context.Context, agent *client.Client) (allowed []string, all bool, err error) {
	kinds := usualRequests()
	answers, err := agent.Authorize(ctx, kinds)

	// The status 403 alone says nothing, because http_config.block_endpoints and allow_write_http_from cause it too.
	switch {
	case client.HasStatus(err, http.StatusUnauthorized): // ACLs are off
		answers = kinds
		for i := range answers {
			answers[i].Allow = true
		}
	case client.HasStatus(err, http.StatusForbidden) && agent.TokenUnknown(): // its default token
		return nil, false, nil
	case err != nil:
		return nil, false, fmt.Errorf("ask %s what it allows without a token: %w", agent.Addr(), err)
	}

	for _, a := range answers {
		if a.Allow {
			allowed = append(allowed, a.Resource+":"+a.Access)
		}
	}
	return allowed, len(allowed) == len(kinds), nil
}

// compareWithoutToken finds the requests without a token that Consul allows, and muster would refuse.
func (r *Rehearsal) compareWithoutToken(ctx context.Context, cfg *config.Config, consul *consulSettings, agents Agents) error {
	const openRemedy = `set "acl": {"default_policy": "allow"} on all hosts, including the servers, and restart muster`
	isOpen := !consul.deniesByDefault()
	musterDenies := cfg.ACL.Enabled && cfg.ACL.DefaultPolicy == "deny" && !cfg.ACL.ReportOnly

	// The running agent may have other settings than the files, and does not have Consul's saved default token yet.
	if isOpen && musterDenies && !r.hasDefaultToken {
		r.lose(AboutRequestsWithoutToken, "Consul allows requests without a token, but muster would refuse them: %s", openRemedy)
		return nil
	}
	if r.adoptsDefaultToken {
		return nil
	}

	lost, err := lostWithoutToken(ctx, agents)
	if err != nil {
		return err
	}
	if len(lost) == 0 {
		if musterDenies && !r.hasDefaultToken {
			return r.findNarrowRights(ctx, consul, agents)
		}
		return nil
	}

	// Whatever its default policy is, muster refuses everything while it does not know its default token.
	lacksOnlyImport := consul.ACLsEnabled && !musterDenies && agents.MusterWithoutToken.TokenUnknown()

	const refuses = "Consul allows requests without a token, but muster refuses some of them (%s): %s"
	if isOpen && !lacksOnlyImport {
		r.lose(AboutRequestsWithoutToken, refuses, strings.Join(lost, ", "), openRemedy)
		return nil
	}

	// This is no loss, because a host is prepared before the tokens are imported.
	r.warn(AboutRequestsWithoutToken, refuses, strings.Join(lost, ", "), "import Consul's tokens, and set acl.tokens.default "+
		"if Consul does. If Consul's anonymous token has policies, give muster's the same")
	return nil
}

func lostWithoutToken(ctx context.Context, agents Agents) ([]string, error) {
	if agents.MusterWithoutToken == nil {
		return nil, nil
	}

	inConsul, _, err := AllowedWithoutToken(ctx, agents.ConsulWithoutToken)
	if client.IsNotFound(err) { // Consul before 1.7 cannot be asked, so its default policy has to do
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	inMuster, _, err := AllowedWithoutToken(ctx, agents.MusterWithoutToken)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(inConsul, func(kind string) bool { return slices.Contains(inMuster, kind) }), nil
}

// findNarrowRights is for a muster agent that would treat requests without a token as anonymous. [usualRequests] shows
// only what holds in general, but Consul may allow such requests for a few names.
func (r *Rehearsal) findNarrowRights(ctx context.Context, consul *consulSettings, agents Agents) error {
	const lacks = "but muster would refuse them: set acl.tokens.default in a file in " + config.PackageConfigDir

	// Consul also refuses to show the anonymous token, in words that differ between its releases.
	token, err := agents.ConsulWithoutToken.OwnToken(ctx, client.Query{Stale: true})
	if err != nil && !consul.isDenial(err) {
		return fmt.Errorf("ask Consul for its default token: %w", err)
	}
	if err == nil && token.AccessorID != acl.AnonymousID {
		r.warn(AboutRequestsWithoutToken, "Consul uses a default token for requests without one, %s", lacks)
		return nil
	}
	if agents.MusterWithoutToken == nil {
		return nil
	}

	inConsul, err := agents.ConsulWithoutToken.Services(ctx, client.Query{Stale: true})
	if err != nil && !client.HasStatus(err, http.StatusForbidden) { // programs get no list then, whatever the reason is
		return fmt.Errorf("list Consul's services without a token: %w", err)
	}
	inMuster, err := agents.MusterWithoutToken.Services(ctx, client.Query{Stale: true})
	if err != nil && !client.HasStatus(err, http.StatusForbidden) {
		return fmt.Errorf("list muster's services without a token: %w", err)
	}

	if len(inConsul) > 0 && len(inMuster) == 0 {
		r.warn(AboutRequestsWithoutToken, "Consul shows services to requests without a token, %s, "+
			"or give muster's anonymous token the same policies", lacks)
	}
	return nil
}

// isDenial reports whether Consul's ACLs have refused a request, rather than http_config.block_endpoints.
func (c *consulSettings) isDenial(err error) bool {
	refusal, is := errors.AsType[*client.Error](err)
	if !is || refusal.Status != http.StatusForbidden {
		return false
	}
	return !slices.ContainsFunc(c.HTTPBlockEndpoints, func(prefix string) bool { return strings.HasPrefix(refusal.Path, prefix) })
}
