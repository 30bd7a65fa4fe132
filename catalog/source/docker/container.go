package docker

import (
	"strings"
	"time"
)

// Container is what the engine tells of a container when it is inspected: the part of Docker's answer that
// services are made of. A [Door] passes nothing else on.
type Container struct {
	ID              string `json:"Id"`
	Name            string // with a slash before it
	State           State
	Config          Config
	HostConfig      HostConfig
	NetworkSettings NetworkSettings
}

// State is whether a container runs.
type State struct {
	Running   bool
	Paused    bool
	Pid       int // of the main process, as the engine sees it
	StartedAt time.Time
	Health    *Health `json:",omitempty"` // nil: it has no health check
}

// Health is what the container's own HEALTHCHECK says.
type Health struct {
	Status string // "starting", "healthy", "unhealthy", or "none" or "" without a health check
	Log    []HealthLog
}

// HealthLog is one run of a health check.
type HealthLog struct {
	ExitCode int
	Output   string
}

// Config is what a container was made with.
type Config struct {
	Image        string
	Env          []string
	Labels       map[string]string
	ExposedPorts map[string]struct{} // such as "80/tcp"
	StopSignal   string              // a name or a number; empty: SIGTERM
	StopTimeout  *int                // seconds; nil: ten
}

// HostConfig is how a container stands on its host.
type HostConfig struct {
	NetworkMode string // "host", "container:ID", or else the name of a network
}

// NetworkSettings is where a container is reached.
type NetworkSettings struct {
	IPAddress string
	Ports     map[string][]Binding // by port of the container; without a binding: exposed, not published
	Networks  map[string]Network
}

// Network is a container's place in a network.
type Network struct{ IPAddress string }

// Binding is a port of the host that leads to one of a container.
type Binding struct {
	HostIP   string `json:"HostIp"` // empty, 0.0.0.0 or ::, all addresses
	HostPort string
}

// name is the container's name without its slash.
func (c *Container) name() string { return strings.TrimPrefix(c.Name, "/") }

// serves reports whether the container can answer.
func (c *Container) serves() bool { return c.State.Running && !c.State.Paused }

// variable is the beginning of labels and environment variables that are meant for service discovery.
const variable = "SERVICE_"

// trim leaves out the environment variables and labels that say nothing of services, because they may hold secrets.
func (c *Container) trim() {
	var env []string
	for _, v := range c.Config.Env {
		if strings.HasPrefix(v, variable) {
			env = append(env, v)
		}
	}
	c.Config.Env = env
	for label := range c.Config.Labels {
		if !strings.HasPrefix(label, variable) {
			delete(c.Config.Labels, label)
		}
	}
}
