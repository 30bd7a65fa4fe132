package enroll

import (
	"fmt"

	"muster/cmd/internal/config"
)

// firewallAdvice names the ports that a server or a client needs.
func firewallAdvice(server bool, ports config.Ports) string {
	advice := fmt.Sprintf("Firewalls must let port %d through, TCP and UDP, in both directions", ports.SerfLAN)
	if !server {
		return advice + ". A client must also reach each server over TCP, by default on port 8300"
	}

	advice += fmt.Sprintf(". A server must also accept TCP on port %d from all agents", ports.Server)
	if ports.SerfWAN > 0 {
		advice += fmt.Sprintf(", and TCP and UDP on port %d from other servers", ports.SerfWAN)
	}
	return advice
}
