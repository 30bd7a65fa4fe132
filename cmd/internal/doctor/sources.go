package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
)

func lookAtSources(ctx context.Context, c *chart) []Finding {
	sources, err := c.Agent.Sources(ctx)
	if refusal, is := errors.AsType[*client.Error](err); is && refusal.Status == http.StatusNotFound {
		return skip("the agent's version does not report its sources")
	}
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return judgeSources(sources)
}

// judgeSources tells how many services came from where, and which sources the catalog does not follow.
func judgeSources(sources []api.AgentSource) []Finding {
	var counts []string
	var found []Finding
	for _, s := range sources {
		count := terminal.Count(s.Services, "service") + " from "
		switch s.Kind {
		case "file":
			counts = append(counts, count+"files")
		case "http":
			counts = append(counts, count+"the HTTP API")
		default:
			counts = append(counts, count+nameOf(s))
		}
		if !s.Current {
			why := s.Error
			if why == "" {
				why = "it has not answered yet"
			}
			found = append(found, warn(remedies[s.Kind], "no contact with %s since %s, so its services may be out of date: %s",
				nameOf(s), s.Since.UTC().Format(time.RFC3339), why)...)
		}
	}
	return append(ok("%s", strings.Join(counts, ", ")), found...)
}

// remedies say what to do about a source that is not followed, by its kind.
var remedies = map[string]string{
	"containers": "check that the engine runs, and that the agent may open its socket; `systemctl enable --now muster-containers` gives it one of its own",
	"consul":     "check that Consul runs, and that the agent can reach it (consul.address)",
}

// nameOf is the name of a source with its kind, unless they are the same.
func nameOf(s api.AgentSource) string {
	if s.Name == "" || s.Name == s.Kind {
		return s.Kind
	}
	return fmt.Sprintf("%s (%s)", s.Kind, s.Name)
}
