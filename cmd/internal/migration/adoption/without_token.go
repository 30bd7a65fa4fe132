package adoption

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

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

	switch statusOf(err) {
	case http.StatusUnauthorized: // ACLs are off
		answers = kinds
		for i := range answers {
			answers[i].Allow = true
		}
	case http.StatusForbidden: // its default token is unknown
		return nil, false, nil
	default:
		if err != nil {
			return nil, false, fmt.Errorf("ask %s what it allows without a token: %w", agent.Addr(), err)
		}
	}

	for _, a := range answers {
		if a.Allow {
			allowed = append(allowed, a.Resource+":"+a.Access)
		}
	}
	return allowed, len(allowed) == len(kinds), nil
}

// statusOf returns the HTTP status of a refusal, and 0 for any other result.
func statusOf(err error) int {
	if refusal, is := errors.AsType[*client.Error](err); is {
		return refusal.Status
	}
	return 0
}

// compareWithoutToken finds the requests without a token that Consul allows, and muster would refuse.
func (r *Rehearsal) compareWithoutToken(ctx context.Context, cfg *config.Config, consul *consulSettings, agents Agents) error {
	const openRemedy = `set "acl": {"default_policy": "allow"} on all hosts, including the servers, and restart muster`
	isOpen := !consul.deniesByDefault()
	musterDenies := cfg.ACL.Enabled && cfg.ACL.DefaultPolicy == "deny" && !cfg.ACL.ReportOnly

	// The running agent may have other settings than the files, and does not have Consul's saved default token yet.
	if isOpen && musterDenies && !r.DefaultToken {
		r.lose(AboutRequestsWithoutToken, "Consul allows requests without a token, but muster would refuse them: %s", openRemedy)
		return nil
	}
	if agents.MusterWithoutToken == nil || r.adoptsDefaultToken {
		return nil
	}

	lost, err := lostWithoutToken(ctx, agents)
	if err != nil || len(lost) == 0 {
		return err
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
	inConsul, _, err := AllowedWithoutToken(ctx, agents.ConsulWithoutToken)
	if statusOf(err) == http.StatusNotFound { // Consul before 1.7 cannot be asked, so its default policy has to do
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
