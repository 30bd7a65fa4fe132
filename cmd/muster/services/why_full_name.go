package services

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"muster/catalog/api"
	"muster/catalog/client"
)

// fullNameRows suggests the full name for one that lacks its end, such as "primary.redis" or "web.service".
func fullNameRows(ctx context.Context, agent *client.Client, typed string, e *api.Explanation) [][]string {
	outsideZones := e.Rcode == "REFUSED" && len(e.Names) == 0
	labels := strings.Split(typed, ".")
	if !outsideZones || hasAnswer(e) || len(labels) < 2 || strings.HasSuffix(typed, ".") {
		return nil
	}

	hasKind := slices.Contains([]string{"service", "node", "query"}, strings.ToLower(labels[len(labels)-1]))
	if !hasKind {
		labels = append(labels, "service")
	}
	subject := labels[len(labels)-2]

	domain, registered := lookUpService(ctx, agent, subject)
	full := strings.Join(labels, ".") + "." + domain

	switch {
	case hasKind || registered:
		return [][]string{{"Hint:", fmt.Sprintf("did you mean %q?", full)}}
	case len(labels) == 3 && !forwarded(e): // it may as well be a name like example.com
		return [][]string{{"Hint:", fmt.Sprintf("if %q is a service, give the full name: %q", subject, full)}}
	}
	return nil
}

// lookUpService returns the agent's domain, and whether a service has instances. If the agent does not tell, as for a
// token that may not read the service, the domain is a placeholder.
func lookUpService(ctx context.Context, agent *client.Client, service string) (domain string, registered bool) {
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()

	e, err := agent.Explain(ctx, service, "", false)
	if err != nil {
		return "DOMAIN", false
	}

	_, domain, _ = strings.Cut(strings.TrimSuffix(e.Name, "."), ".service.")
	return domain, len(e.Names) > 0 && len(e.Names[0].Considered) > 0
}
