package httpapi

import "muster/catalog/api"

// agentSources lists the sources of this agent.
func (s *Server) agentSources(*request) (answer, error) {
	sources := []api.AgentSource{}
	if s.deps.Sources != nil {
		sources = append(sources, s.deps.Sources()...)
	}
	return reply(sources), nil
}
