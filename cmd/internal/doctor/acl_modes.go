package doctor

import (
	"maps"
	"slices"

	"muster/catalog/api"
)

// judgeACLModes names the living members whose ACL mode is not that of the servers. Older releases do not tell their mode.
func judgeACLModes(members []api.AgentMember) []Finding {
	all, servers := map[string][]string{}, map[string]int{}
	for _, m := range members {
		if mode := m.Tags[api.TagACL]; mode != "" && api.MemberStatus(m.Status) == api.MemberAlive {
			all[mode] = append(all[mode], m.Name)
			if m.Tags["role"] == "consul" {
				servers[mode]++
			}
		}
	}
	if len(servers) == 0 {
		return nil
	}
	common := slices.MaxFunc(slices.Sorted(maps.Keys(servers)), func(a, b string) int { return servers[a] - servers[b] })
	delete(all, common)
	var out []Finding
	for _, mode := range slices.Sorted(maps.Keys(all)) {
		report, remedy := warn, "give these agents the acl block of the servers, and restart them"
		if mode == "off" && common == "deny" {
			report, remedy = fail, remedy+". Until then the servers refuse their registrations and check results"
		}
		slices.Sort(all[mode])
		out = append(out, report(remedy, "ACL modes differ: it is %q on %s, and %q on the servers", mode, some(all[mode]), common)...)
	}
	return out
}
