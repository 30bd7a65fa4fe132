package doctor

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"muster/catalog/client"
)

func checkAgent(_ context.Context, c *agentInfo) []Finding {
	if c.self != nil {
		cfg, role := &c.self.Config, "client"
		if cfg.Server {
			role = "server"
		}
		found := ok("%s, a %s in %s, version %s, up for %s, answers at %s",
			cfg.NodeName, role, cfg.Datacenter, cfg.Own(), c.stat("runtime", "uptime"), c.Agent.Addr())
		if waiting := c.settings.RestartNeededFor; len(waiting) > 0 {
			found = append(found, warn("restart the agent at a convenient time", "the config files have new values that need a restart: %s", strings.Join(waiting, ", "))...)
		}
		return found
	}
	return evaluateAgentError(c.agentErr, c.Agent.Addr(), len(c.Paths) > 0, c.settings.HTTPAddrs)
}

// evaluateAgentError explains why the agent at an address does not answer. If its config files are known, configured
// holds their HTTP addresses.
func evaluateAgentError(agentErr error, at string, known bool, configured []string) []Finding {
	remedy := "start it, or choose another agent with -http-addr"
	switch other := slices.DeleteFunc(slices.Clone(configured), func(url string) bool {
		return strings.TrimPrefix(url, "tcp://") == strings.TrimPrefix(at, "http://")
	}); {
	case !known:
		remedy += "; with -config-dir, doctor also checks its configuration"
	case len(other) > 0 && len(other) == len(configured):
		remedy = "start it; its files have it answer at " + strings.TrimPrefix(other[0], "tcp://") + ", which -http-addr is to name"
	}
	if refusal, is := errors.AsType[*client.Error](agentErr); is && refusal.Status == http.StatusForbidden {
		why, _, _ := strings.Cut(refusal.Message, ". ")
		return fail("give doctor a token with agent:read, in -token or CONSUL_HTTP_TOKEN", "it runs, but refuses the request: %s", why)
	}
	unreachable, isThat := errors.AsType[*client.UnreachableError](agentErr)
	if isThat && errors.Is(unreachable, syscall.ECONNREFUSED) {
		return fail(remedy, "nothing listens at %s", at)
	}
	return fail(remedy, "%v", agentErr)
}
