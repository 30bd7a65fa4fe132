package agent

import (
	"log/slog"
	"net/http"

	"muster/catalog/source/docker"
)

// ContainersDoor returns a socket proxy that lets an unprivileged agent watch the container engine. It uses the first
// of the sockets that accepts connections. Call end after the last request.
func ContainersDoor(sockets []string, log *slog.Logger) (door http.Handler, end func()) {
	engine := docker.NewEngine(sockets...)
	return docker.Door(engine, log), engine.Close
}
