package services

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/catalog/api"
	"muster/catalog/client"
)

// cutPort removes the port from a name such as "web.service.consul:8080", which people copy from an application's error.
func cutPort(typed string) (name string, hadPort bool) {
	name, port, _ := strings.Cut(typed, ":")

	_, err := strconv.ParseUint(port, 10, 16)
	if name == "" || err != nil {
		return typed, false
	}
	return name, true
}

// fullNameRows suggests the full name for one that lacks its end, such as "primary.redis" or "web.service".
func fullNameRows(ctx context.Context, agent *client.Client, typed string, e *api.Explanation) [][]string {
	outsideZones := e.Rcode == "REFUSED" && len(e.Names) == 0
	if !outsideZones || hasAnswer(e) || strings.HasSuffix(typed, ".") {
		return nil
	}

	// People also type Consul's domain where the agent has another.
	labels := strings.Split(strings.TrimSuffix(strings.ToLower(typed), ".consul"), ".")
	hasKind := slices.ContainsFunc(labels[1:], isKindOfName)
	mayBeTagged := !hasKind && len(labels) == 2
	if !hasKind {
		labels = append(labels, "service")
	}
	subject := labels[slices.IndexFunc(labels[1:], isKindOfName)] // the label before the kind

	domain, registered := lookUpService(ctx, agent, subject)
	full := strings.Join(labels, ".") + "." + domain

	switch {
	case registered, hasKind && !forwarded(e):
		return [][]string{{"Hint:", fmt.Sprintf("did you mean %q?", full)}}
	case mayBeTagged && !forwarded(e): // it may as well be a name like example.com
		return [][]string{{"Hint:", fmt.Sprintf("if you mean TAG.SERVICE, give the full name: %q", full)}}
	}
	return nil
}

func isKindOfName(label string) bool {
	return label == "service" || label == "node" || label == "query"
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
