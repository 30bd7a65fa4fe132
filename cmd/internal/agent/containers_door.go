package agent

import (
	"log/slog"
	"net/http"

	"muster/catalog/source/docker"
)

// ContainersDoor returns a handler through which an agent without privileges may watch the container engine behind the first
// of some sockets that takes connections, see [containers.Door]. Call end when it serves no more.
func ContainersDoor(sockets []string, log *slog.Logger) (door http.Handler, end func()) {
	engine := docker.NewEngine(sockets...)
	return docker.Door(engine, log), engine.Close
}
