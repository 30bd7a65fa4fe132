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

func checkSources(ctx context.Context, c *agentInfo) []Finding {
	sources, err := c.Agent.Sources(ctx)
	if refusal, is := errors.AsType[*client.Error](err); is && refusal.Status == http.StatusNotFound {
		return skip("the agent's version does not report its sources")
	}
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return evaluateSources(sources)
}

// evaluateSources counts the services of each source, and warns of sources that are out of date.
func evaluateSources(sources []api.AgentSource) []Finding {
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
			counts = append(counts, count+sourceName(s))
		}
		if !s.Current {
			why := s.Error
			if why == "" {
				why = "it has not answered yet"
			}
			found = append(found, warn(sourceRemedies[s.Kind], "no contact with %s since %s, so its services may be out of date: %s",
				sourceName(s), s.Since.UTC().Format(time.RFC3339), why)...)
		}
	}
	return append(ok("%s", strings.Join(counts, ", ")), found...)
}

// sourceRemedies holds the remedy for an out-of-date source, by kind.
var sourceRemedies = map[string]string{
	"containers": "check that the engine runs, and that the agent may open its socket; `systemctl enable --now muster-containers` gives it one of its own",
	"consul":     "check that Consul runs, and that the agent can reach it (consul.address)",
}

// sourceName returns a source's kind, and its name if that differs.
func sourceName(s api.AgentSource) string {
	if s.Name == "" || s.Name == s.Kind {
		return s.Kind
	}
	return fmt.Sprintf("%s (%s)", s.Kind, s.Name)
}
