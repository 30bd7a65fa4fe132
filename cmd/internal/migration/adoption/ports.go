package adoption

import (
	"encoding/json"

	"muster/cmd/internal/config"
)

// ConsulPorts are the ports in DebugConfig of Consul's /v1/agent/self. Consul shows -1 for a listener that is off.
type ConsulPorts struct{ DNSPort, HTTPPort, HTTPSPort int }

// TakeOverSettings returns the config file that gives muster Consul's ports, and the data in dir to adopt. cfg is muster's
// configuration on the spare ports.
func TakeOverSettings(consul ConsulPorts, cfg *config.Config, dir string) []byte {
	ports := map[string]int{}

	// If Consul serves no DNS, muster keeps its spare port, because resolvers may have come to use it.
	if consul.DNSPort > 0 {
		ports["dns"] = consul.DNSPort
	}

	// Whoever has turned plain HTTP off in Consul does not want it in muster.
	if consul.HTTPPort != 0 {
		ports["http"] = max(consul.HTTPPort, -1)
	}

	// HTTPS needs a certificate. If muster has none, a rehearsal says that the listener would be lost.
	if consul.HTTPSPort > 0 && cfg.Ports.HTTPS >= 0 {
		ports["https"] = consul.HTTPSPort
	}

	text, _ := json.Marshal(map[string]any{"ports": ports, "adopt_consul": dir}) // cannot fail for these types
	return append(text, '\n')
}
