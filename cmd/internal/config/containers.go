package config

import (
	"path"
	"path/filepath"
	"strings"
)

// Containers configures the registration of this host's containers as services. Not in Consul.
type Containers struct {
	Enabled bool   `key:"enabled"`
	Socket  string `key:"socket"` // of the engine's API; empty means one of EngineSockets
	// Internal registers exposed ports and container addresses instead of published ports.
	Internal bool     `key:"internal"`
	Explicit bool     `key:"explicit"` // register only containers that name a service
	Names    []string `key:"names"`    // patterns of allowed service names; empty allows all
}

// EngineSockets are the default engine sockets in the order they are tried: `muster containers-door`, Docker, Podman.
var EngineSockets = []string{"/run/muster-containers/engine.sock", "/run/docker.sock", "/run/podman/podman.sock"}

// Sockets returns the sockets to try, in order. It is empty if containers are not watched.
func (c *Containers) Sockets() []string {
	switch {
	case c.Socket != "":
		return []string{c.Socket}
	case c.Enabled:
		return EngineSockets
	}
	return nil
}

func (b *builder) containers() {
	c := &b.cfg.Containers
	c.Socket = strings.TrimPrefix(c.Socket, "unix://") // as in DOCKER_HOST
	if c.Socket != "" && !filepath.IsAbs(c.Socket) {
		b.problem("containers.socket", "%q is not the absolute path of a socket, such as /run/docker.sock", c.Socket)
	}
	for _, pattern := range c.Names {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			b.problem("containers.names", "%q is neither a name nor a pattern such as \"api-*\"", pattern)
		}
	}
}
