package services

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/decode"
)

// listPatience limits the wait for a list of names. An explanation must not depend on it.
const listPatience = time.Second

// similarNames suggests a name for one that may be mistyped. It takes the names from the catalog's lists, which the
// agent filters by the caller's token. So it cannot suggest a name that the token may not read.
type similarNames struct {
	agent      *client.Client
	datacenter string // "" for the agent's own
}

// similarRows suggests a name if the catalog has nothing for the last name of an explanation.
func similarRows(ctx context.Context, agent *client.Client, e *api.Explanation) [][]string {
	if e.Rcode != "NXDOMAIN" || len(e.Names) == 0 {
		return nil
	}

	names := similarNames{agent, e.Agent.CopyOf}
	last := &e.Names[len(e.Names)-1]
	missing := len(last.Considered) == 0

	var hint string
	switch {
	case last.Query != "": // the user has not typed its service
	case last.Service != "" && (missing || last.Tag != ""):
		hint = names.forService(ctx, last.Service, last.Tag)
	case last.Node != "" && missing:
		hint = names.forNode(ctx, last.Node)
	}

	var rows [][]string
	if missing {
		rows = namesakeRows(ctx, agent, last)
	}
	if hint != "" {
		rows = append(rows, []string{"Hint:", hint})
	}
	return rows
}

// namesakeRows points to the node that has the name of a missing service.
func namesakeRows(ctx context.Context, agent *client.Client, n *api.ExplainedName) [][]string {
	label, rest, isService := strings.Cut(n.Name, ".service.")
	if !isService {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()

	name := label + ".node." + strings.TrimSuffix(rest, ".")
	e, err := agent.Explain(ctx, name, "", false)
	if err != nil || len(e.Names) == 0 || len(e.Names[0].Considered) == 0 {
		return nil // the token may not read such a node, or there is none
	}
	return [][]string{{"Hint:", fmt.Sprintf("%q is a node, and not a service. Its name is %q", label, name)}}
}

// withSimilarService adds a suggestion to the agent's refusal to explain a service. A token for "checkout" alone may
// not read "chekout", so its typo ends in a refusal and not in NXDOMAIN.
func withSimilarService(ctx context.Context, agent *client.Client, name string, err error) error {
	refusal, refused := errors.AsType[*client.Error](err)
	if !refused || refusal.Status != http.StatusForbidden || !strings.Contains(refusal.Message, "'service:read'") {
		return err
	}

	labels, _, _ := strings.Cut(name, ".service.")
	service := labels[strings.LastIndexByte(labels, '.')+1:]

	hint := similarNames{agent: agent}.forService(ctx, service, "")
	if hint == "" {
		return err
	}
	return fmt.Errorf("%w\nHint: %s", err, hint)
}

// forService suggests a service if there is none of this name, and otherwise one of its tags. tag may be "".
func (s similarNames) forService(ctx context.Context, service, tag string) string {
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()

	services, err := s.agent.Services(ctx, client.Query{Datacenter: s.datacenter, Stale: true})
	if err != nil {
		return listFailed(err)
	}

	for name, tags := range services {
		if catalog.EqualFold(name, service) {
			return didYouMean("tag", tag, tags)
		}
	}
	return didYouMean("service", service, slices.Sorted(maps.Keys(services)))
}

func (s similarNames) forNode(ctx context.Context, node string) string {
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()

	nodes, err := s.agent.Nodes(ctx, client.Query{Datacenter: s.datacenter, Stale: true})
	if err != nil {
		return listFailed(err)
	}

	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Node
	}
	return didYouMean("node", node, names)
}

func listFailed(err error) string {
	return fmt.Sprintf("the search for a similar name failed: %q", err)
}

// didYouMean asks about the known name that is closest to the typed one. It returns "" if the typed name is known, or
// if none is close.
func didYouMean(kind, typed string, known []string) string {
	isTyped := func(name string) bool { return catalog.EqualFold(name, typed) }
	if typed == "" || slices.ContainsFunc(known, isTyped) {
		return ""
	}

	near := decode.Suggest(typed, known)
	if near == "" {
		return ""
	}
	return fmt.Sprintf("did you mean the %s %q?", kind, near)
}
