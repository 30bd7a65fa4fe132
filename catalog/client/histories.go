package client

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/catalog/api"
)

// Histories groups the live servers by the history of their data, largest group first. More than one group means that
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

// HistoryGroup is a set of servers with the same history.
type HistoryGroup struct {
	ID      string
	Servers []string
}

func (g HistoryGroup) String() string {
	return fmt.Sprintf("%s (%s)", strings.Join(g.Servers, ", "), g.ID)
}
