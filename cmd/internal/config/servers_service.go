package config

import "muster/catalog"

// The leader registers each server as an instance of "consul", with that name as its ID, so no agent may use the ID. But
// files that were written for Consul often have a block `service { name = "consul" }`, which HashiCorp's examples for
// Nomad contain. The agent skips that block and its checks, so that it can start with those files.

// isServersService is false for another service that only has the ID "consul". That one stays a mistake, because
// skipping it would leave a real service out of DNS.
func isServersService(p located[catalog.ServiceDefinition]) bool {
	return p.def.Name == catalog.ServersService && (p.def.ID == "" || p.def.ID == catalog.ServersService)
}

func isOfServersService(p located[catalog.CheckDefinition]) bool {
	return p.def.ServiceID == catalog.ServersService
}

// warnOfServersService names the definitions of a file that the agent skips.
func (b *builder) warnOfServersService(s *source) {
	const why = `muster itself lists the servers as the service "consul", so `

	for _, p := range s.writtenServices() {
		if isServersService(p) {
			text := why + "this service and its checks are skipped; remove the service, or give it another name"
			b.warn(s.pos.Problem(p.at+".name", text).Error())
		}
	}

	for _, p := range s.writtenChecks() {
		if isOfServersService(p) {
			text := why + "this check is skipped; remove the check, or give it another service_id"
			b.warn(s.pos.Problem(p.at+".service_id", text).Error())
		}
	}
}
