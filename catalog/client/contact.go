package client

import (
	"slices"

	"muster/catalog/api"
)

// NoServer lists the agents that are alive and reach no server. The cluster cannot know how their services are.
func NoServer(members []api.AgentMember) []string {
	return aliveWhere(members, func(m api.AgentMember) bool { return m.Tags["no-server"] != "" })
}

// PlainText lists the agents that do not use TLS to reach servers, if others do. Agents of versions that do not tell are left out: they differ in build.
func PlainText(members []api.AgentMember) []string {
	builds := map[string]bool{} // of those that use TLS
	for _, m := range members {
		if m.Tags["tls"] != "" {
			builds[m.Version()] = true
		}
	}
	return aliveWhere(members, func(m api.AgentMember) bool { return m.Tags["tls"] == "" && builds[m.Version()] })
}

// aliveWhere returns the sorted names of those members alive of which something holds.
func aliveWhere(members []api.AgentMember, holds func(api.AgentMember) bool) []string {
	var names []string
	for _, m := range members {
		if api.MemberStatus(m.Status) == api.MemberAlive && holds(m) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}
