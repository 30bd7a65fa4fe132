package client

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"muster/catalog/api"
)

// Members returns the members that the agent knows, or those of the WAN pool if wan is set. filter is a go-bexpr
// expression, and may be empty.
func (c *Client) Members(ctx context.Context, wan bool, filter string) ([]api.AgentMember, error) {
	query := Query{Filter: filter}.values()
	setFlag(query, "wan", wan)
	return get[[]api.AgentMember](ctx, c, "/v1/agent/members", "", query)
}

// Join makes the agent join the cluster of the member at address, or with wan another datacenter.
func (c *Client) Join(ctx context.Context, address string, wan bool) error {
	query := url.Values{}
	setFlag(query, "wan", wan)
	_, err := c.put(ctx, "/v1/agent/join/", address, query, nil)
	return err
}

// ForceLeave marks a failed member as left, or with prune removes it at once.
func (c *Client) ForceLeave(ctx context.Context, node string, prune, wan bool) error {
	query := url.Values{}
	setFlag(query, "prune", prune)
	setFlag(query, "wan", wan)
	_, err := c.put(ctx, "/v1/agent/force-leave/", node, query, nil)
	return err
}

// setFlag adds the parameter if on is true.
func setFlag(query url.Values, name string, on bool) {
	if on {
		query.Set(name, "1")
	}
}

// NoServer lists the live agents that cannot reach a server. The cluster cannot know the health of their services.
func NoServer(members []api.AgentMember) []string {
	return aliveWhere(members, func(m api.AgentMember) bool { return m.Tags["no-server"] != "" && !isTooOld(m) })
}

// PlainText lists the agents that reach servers without TLS while others use it.
func PlainText(members []api.AgentMember) []string {
	if !slices.ContainsFunc(members, func(m api.AgentMember) bool { return m.Tags["tls"] != "" }) {
		return nil
	}
	return aliveWhere(members, func(m api.AgentMember) bool { return m.Tags["tls"] == "" && !isTooOld(m) })
}

// TooOld lists the live agents whose release is too old to work with that of the queried agent.
func TooOld(members []api.AgentMember) []string { return aliveWhere(members, isTooOld) }

func isTooOld(m api.AgentMember) bool { return m.Tags[api.TagTooOld] != "" }

// aliveWhere returns the sorted names of the live members that match.
func aliveWhere(members []api.AgentMember, match func(api.AgentMember) bool) []string {
	var names []string
	for _, m := range members {
		if api.MemberStatus(m.Status) == api.MemberAlive && match(m) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Histories groups the live servers by the lineage of their data, largest group first. More than one group means that
// servers give different answers. Servers without data are omitted.
func Histories(members []api.AgentMember) []HistoryGroup {
	var groups []HistoryGroup
	for _, m := range members {
		id := m.Tags["history"]
		if id == "" || api.MemberStatus(m.Status) != api.MemberAlive {
			continue
		}
		i := slices.IndexFunc(groups, func(g HistoryGroup) bool { return g.ID == id })
		if i < 0 {
			i, groups = len(groups), append(groups, HistoryGroup{ID: id})
		}
		groups[i].Servers = append(groups[i].Servers, m.Name)
	}
	for _, g := range groups {
		slices.Sort(g.Servers)
	}
	slices.SortFunc(groups, func(a, b HistoryGroup) int {
		return cmp.Or(len(b.Servers)-len(a.Servers), strings.Compare(a.ID, b.ID))
	})
	return groups
}

// HistoryGroup is a set of servers with the same lineage.
type HistoryGroup struct {
	ID      string
	Servers []string
}

// String lists the group's servers, followed by the lineage ID in parentheses.
func (g HistoryGroup) String() string {
	return fmt.Sprintf("%s (%s)", strings.Join(g.Servers, ", "), g.ID)
}
