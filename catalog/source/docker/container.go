package docker

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Container is the part of Docker's inspect response that services are derived from. The [Proxy] forwards nothing else.
type Container struct {
	ID              string `json:"Id"`
	Name            string // with a leading slash
	State           State
	Config          Config
	HostConfig      HostConfig
	NetworkSettings NetworkSettings
}

// State is the run state of a container.
type State struct {
	Running   bool
	Paused    bool
	Pid       int // of the main process, as the engine sees it
	StartedAt time.Time
	Health    *Health `json:",omitempty"` // nil without a health check
}

// Health is the state of the container's own HEALTHCHECK.
type Health struct {
	Status string // "starting", "healthy", "unhealthy", or "none" or "" without a health check
	Log    []HealthLog
}

// HealthLog is one run of a health check.
type HealthLog struct {
	ExitCode int
	Output   string
}

// Config is the configuration that a container was created with.
type Config struct {
	Image        string
	Env          []string
	Labels       map[string]string
	ExposedPorts map[string]struct{} // such as "80/tcp"
	StopSignal   string              // a name or a number; empty means SIGTERM
	StopTimeout  *int                // seconds; nil means ten
}

// HostConfig is the host-specific configuration of a container.
type HostConfig struct {
	NetworkMode string // "host", "container:ID", or else the name of a network
}

// NetworkSettings holds the addresses and ports of a container.
type NetworkSettings struct {
	IPAddress string
	Ports     map[string][]Binding // by container port; a port without bindings is exposed but not published
	Networks  map[string]Network
}

// Network is a container's attachment to one network.
type Network struct{ IPAddress string }

// Binding is a host port that forwards to a container port.
type Binding struct {
	HostIP   string `json:"HostIp"` // empty, 0.0.0.0 and :: mean all addresses
	HostPort string
}

// name returns the container's name without the leading slash.
func (c *Container) name() string { return strings.TrimPrefix(c.Name, "/") }

// serves reports whether the container can answer requests.
func (c *Container) serves() bool { return c.State.Running && !c.State.Paused }

// labelPrefix starts the labels and environment variables that configure service discovery.
const labelPrefix = "SERVICE_"

// redact removes all other environment variables and labels, because they may hold secrets.
func (c *Container) redact() {
	var env []string
	for _, v := range c.Config.Env {
		if strings.HasPrefix(v, labelPrefix) {
			env = append(env, v)
		}
	}
	c.Config.Env = env
	for label := range c.Config.Labels {
		if !strings.HasPrefix(label, labelPrefix) {
			delete(c.Config.Labels, label)
		}
	}
}

// port is a container port that becomes a service.
type port struct {
	containerPort int    // the port inside the container
	udp           bool   //
	address       string // the advertised address; empty means the node's
	servicePort   int    // the advertised port
}

// ports returns the ports published on the host or, if internal is set, the exposed ports at the container's address.
// all holds the containers by ID, to resolve a shared network.
func (c *Container) ports(internal bool, all map[string]*Container) []port {
	var out []port
	add := func(spec string, bindings []Binding) {
		number, protocol, _ := strings.Cut(spec, "/")
		inner, err := strconv.Atoi(number)
		if err != nil || protocol == "sctp" {
			return
		}
		p := port{containerPort: inner, udp: protocol == "udp", servicePort: inner}
		if len(bindings) == 0 && c.HostConfig.NetworkMode == "host" { // with host networking, container ports are host ports
			bindings = []Binding{{HostPort: number}}
		}
		if internal {
			var reachable bool
			if p.address, reachable = c.address(all); !reachable {
				return
			}
		} else if !p.bind(bindings) {
			return
		}
		out = append(out, p)
	}
	for spec, bindings := range c.NetworkSettings.Ports {
		add(spec, bindings)
	}
	for spec := range c.Config.ExposedPorts {
		if _, known := c.NetworkSettings.Ports[spec]; !known {
			add(spec, nil)
		}
	}
	slices.SortFunc(out, func(a, b port) int {
		return cmp.Or(cmp.Compare(a.containerPort, b.containerPort), strings.Compare(strconv.FormatBool(a.udp), strconv.FormatBool(b.udp)))
	})
	return out
}

// bind sets the host address and port, and reports whether there is a binding. It prefers a wildcard binding, which
// dual-stack hosts list twice, to a specific address.
func (p *port) bind(bindings []Binding) bool {
	bound := false
	for _, b := range bindings {
		outer, err := strconv.Atoi(b.HostPort)
		if err != nil || outer == 0 {
			continue
		}
		ip, err := netip.ParseAddr(b.HostIP)
		if all := err != nil || ip.IsUnspecified(); all {
			p.address, p.servicePort = "", outer
			return true
		}
		if !bound {
			p.address, p.servicePort, bound = ip.String(), outer, true
		}
	}
	return bound
}

// address returns the container's address, or that of the container whose network it shares. An empty address means the
// host's. A container without a network is unreachable: whatever listens on its port numbers on the host is something
// else.
func (c *Container) address(all map[string]*Container) (address string, reachable bool) {
	if id, shares := strings.CutPrefix(c.HostConfig.NetworkMode, "container:"); shares {
		if other := all[id]; other != nil {
			c = other
		}
	}
	address = c.ownAddress()
	return address, address != "" || c.HostConfig.NetworkMode == "host"
}

func (c *Container) ownAddress() string {
	if c.NetworkSettings.IPAddress != "" {
		return c.NetworkSettings.IPAddress
	}
	var names []string
	for name, n := range c.NetworkSettings.Networks {
		if n.IPAddress != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return c.NetworkSettings.Networks[slices.Min(names)].IPAddress
}
