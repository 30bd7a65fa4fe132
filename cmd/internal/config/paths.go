package config

import "muster/catalog"

// checkPaths reports each check outside a service that has only a path, while its service has no address or port for it.
// A service that the files lack may come over HTTP, so the agent's store judges its checks.
func (b *builder) checkPaths() {
	services := map[string]catalog.ServiceDefinition{}
	for _, s := range b.sources {
		for _, p := range s.services() {
			if !s.invalid(p.at) {
				services[p.def.Normalize().ID] = p.def
			}
		}
	}

	for _, s := range b.sources {
		for _, p := range s.checks() {
			if service, known := services[p.def.ServiceID]; known && p.def.ServiceID != "" {
				b.definition(s, p.at, !s.invalid(p.at), service.ValidateCheck(&p.def))
			}
		}
	}
}
