package catalog

import (
	"fmt"
	"strings"
)

// ServicePort is one of several ports of an instance.
type ServicePort struct {
	Name    string `key:"name"`
	Port    int    `key:"port"`
	Default bool   `key:"default" json:",omitempty"` // used when a client names no port; exactly one port has it
}

// NamedPort returns the port with the given name, ignoring ASCII case, or 0.
func (i *Instance) NamedPort(name string) int {
	for _, p := range i.Ports {
		if EqualFold(p.Name, name) {
			return p.Port
		}
	}
	return 0
}

// defaultPort returns the port for clients that name none.
func defaultPort(ports []ServicePort) int {
	for _, p := range ports {
		if p.Default {
			return p.Port
		}
	}
	return 0
}

// validatePorts validates named ports. port is the unnamed one, which may repeat the default.
func validatePorts(p *Problems, port int, ports []ServicePort) {
	if len(ports) == 0 {
		return
	}
	seen, defaults := map[string]bool{}, 0
	for i, x := range ports {
		at := fmt.Sprintf("ports[%d]", i)
		switch name := Fold(x.Name); {
		case strings.TrimSpace(name) == "":
			p.add(at+".name", "is missing")
		case HasControl(name):
			p.add(at+".name", "contains a control character")
		case seen[name]:
			p.add(at+".name", "%q is the name of another port, too", x.Name)
		default:
			seen[name] = true
		}
		if x.Port < 1 || x.Port > 65535 {
			p.add(at+".port", "port %d is outside 1..65535", x.Port)
		}
		if x.Default {
			defaults++
		}
	}
	switch one := defaultPort(ports); {
	case defaults != 1:
		p.add("ports", "%d of %d are marked as default; mark one, for clients that ask for no name", defaults, len(ports))
	case port != 0 && port != one:
		p.add("port", "%d is not the default among ports, %d; leave port out", port, one)
	}
}
