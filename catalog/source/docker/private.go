package docker

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"muster/catalog"
)

// Compose files keep a database private by publishing it as 127.0.0.1:5432:5432. As a service, it would join
// postgres.service.consul, and send the callers on all other hosts to their own loopback address.

// isPrivate reports whether a port must not become a service, because only this host can reach it and nobody has asked
// for one. A check's label is no such request, because images and shared templates bring those along.
func (r *Rules) isPrivate(p port, w labels, d *definition) bool {
	requested := w.values["name"] != "" || w.values["tags"] != "" || (d != nil && len(d.Tags) > 0)
	return !requested && onlyHostReaches(p.address, r.Address)
}

// IsPrivate reports whether an instance is a container's port that is published only on loopback, although its node has
// an address for other hosts.
func IsPrivate(n *catalog.Node, i *catalog.Instance) bool {
	engine := i.Source()
	return (engine == docker || engine == podman) && onlyHostReaches(i.Address, n.Address)
}

func onlyHostReaches(address, nodeAddress string) bool {
	return isLoopback(address) && !isLoopback(nodeAddress)
}

func isLoopback(address string) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && ip.IsLoopback()
}

// privatePortError says that a port is left out by [Rules.isPrivate].
type privatePortError struct {
	container string
	port      port
}

func (e *privatePortError) Error() string {
	return fmt.Sprintf("it is not registered: it is published only on %s, which other hosts cannot reach. "+
		"If a program on this host needs its name, add the label SERVICE_NAME", e.port.address)
}

// privatePorts names the ports that some problems of [Rules.Services] are about, such as "db:5432/tcp".
func privatePorts(problems []error) string {
	var ports []string
	for _, problem := range problems {
		if private, is := errors.AsType[*privatePortError](problem); is {
			ports = append(ports, private.container+":"+private.port.spec)
		}
	}
	return strings.Join(ports, ", ")
}
