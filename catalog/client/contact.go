package client

import (
	"slices"

	"muster/catalog/api"
)

// NoServer lists the live agents that cannot reach a server. The cluster cannot know the health of their services.
func NoServer(members []api.AgentMember) []string {
	return aliveWhere(members, func(m api.AgentMember) bool { return m.Tags["no-server"] != "" })
}

// PlainText lists the agents that reach servers without TLS while others use it. It considers only versions of which
// some agent uses TLS, because older versions do not report it.
func PlainText(members []api.AgentMember) []string {
	builds := map[string]bool{} // versions of the agents that use TLS
	for _, m := range members {
		if m.Tags["tls"] != "" {
			builds[m.Version()] = true
		}
	}
	return aliveWhere(members, func(m api.AgentMember) bool { return m.Tags["tls"] == "" && builds[m.Version()] })
}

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
