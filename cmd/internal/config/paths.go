package config

import (
	"fmt"

	"muster/catalog"
)

// checkPaths reports each check outside a service that has only a path, while its service has no address or port for it.
// A service that the files lack may come over HTTP, so the agent's store judges its checks. One that the store will not
// run gets a warning.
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
			service, known := services[p.def.ServiceID]
			switch {
			case p.def.ServiceID == "":
			case known:
				b.definition(s, p.at, !s.invalid(p.at), service.ValidateCheck(&p.def))
			case p.def.HasOnlyPath() && p.def.SendsSecret():
				why := fmt.Sprintf("the check has only a path and may send a secret, so it is critical unless a file "+
					"defines service %q; define it in one, or write a whole URL", p.def.ServiceID)
				b.warn(s.pos.Problem(p.at+".http", why).Error())
			}
		}
	}
}
