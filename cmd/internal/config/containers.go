package config

import (
	"path"
	"path/filepath"
	"strings"
)

// Containers says how this agent watches the containers of its host. Not Consul's.
type Containers struct {
	Enabled bool   `key:"enabled"`
	Socket  string `key:"socket"` // of the engine's API; empty: one of EngineSockets
	// Internal takes exposed ports and the containers' own addresses, in place of published ports.
	Internal bool     `key:"internal"`
	Explicit bool     `key:"explicit"` // containers that name no service have none
	Names    []string `key:"names"`    // patterns of services that containers may have; empty: any
}

// EngineSockets are where container engines listen, the first one to try first: that of `muster containers-door`, Docker, Podman.
var EngineSockets = []string{"/run/muster-containers/engine.sock", "/run/docker.sock", "/run/podman/podman.sock"}

// Sockets are those to try, in their order. None: containers are not watched.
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
