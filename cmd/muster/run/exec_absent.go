package run

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/client"
)

const (
	// maxAbsentNames is how many of the nodes that did not answer are named.
	maxAbsentNames = 10
	// absentTimeout limits the search for them, which delays only the exit.
	absentTimeout = 10 * time.Second
)

// warnOfAbsentNodes names the live nodes that match a job's filters and did not answer. A node that does not allow
// remote execution, or whose token may not write the reply, cannot say so. The summary counts only those that answered.
func (s *commandSet) warnOfAbsentNodes(ctx context.Context, r *execReport, filters *catalog.Event) {
	ctx, cancel := context.WithTimeout(ctx, absentTimeout)
	defer cancel()

	matching, err := matchingNodes(ctx, r.agent, filters)
	if err != nil {
		s.Warnf("cannot tell whether all matching nodes have answered: %v", err)
		return
	}

	answered := map[string]bool{}
	for name := range r.nodes {
		answered[catalog.Fold(name)] = true
	}
	absent := slices.DeleteFunc(matching, func(name string) bool { return answered[catalog.Fold(name)] })
	if len(absent) == 0 {
		return
	}

	s.Warnf("%d matching node(s) did not answer: %s. Check that disable_remote_exec is false there, and run "+
		"`muster doctor` on them. For slow nodes, raise -wait", len(absent), firstNames(absent))
}

func firstNames(names []string) string {
	if len(names) <= maxAbsentNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxAbsentNames], ", "), len(names)-maxAbsentNames)
}

// matchingNodes returns the sorted names of the nodes that have a live agent and match an event's filters, as far as
// the token can see them. It asks the catalog, because gossip does not know the clients of other datacenters.
func matchingNodes(ctx context.Context, agent *client.Client, filters *catalog.Event) ([]string, error) {
	filters.Compile()

	alive, err := agent.ChecksIn(ctx, "passing", client.Query{Filter: fmt.Sprintf("CheckID == %q", catalog.SerfHealth)})
	if err != nil {
		return nil, err
	}
	instances, err := instancesByNode(ctx, agent, filters.ServiceFilter)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, check := range alive {
		if filters.Matches(check.Node, instances[check.Node]) {
			names = append(names, check.Node)
		}
	}
	slices.Sort(names)
	return names, nil
}

// instancesByNode returns the names and tags of the instances whose service matches a pattern. Without one, none are
// needed.
func instancesByNode(ctx context.Context, agent *client.Client, pattern string) (map[string][]*catalog.Instance, error) {
	if pattern == "" {
		return nil, nil
	}

	wanted, err := catalog.CompilePattern("-service", pattern)
	if err != nil {
		return nil, err
	}
	services, err := agent.Services(ctx, client.Query{})
	if err != nil {
		return nil, err
	}

	out := map[string][]*catalog.Instance{}
	for name := range services {
		if !wanted.MatchString(name) {
			continue
		}

		entries, err := agent.Health(ctx, name, false, client.Query{})
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			out[e.Node.Node] = append(out[e.Node.Node], &catalog.Instance{Name: e.Service.Service, Tags: e.Service.Tags})
		}
	}
	return out, nil
}
