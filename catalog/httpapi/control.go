package httpapi

import (
	"net/http"
	"slices"

	"muster/catalog/httpapi/internal/endpoint"
)

// controlPaths are the routes that the control socket serves.
var controlPaths = []string{"/v1/agent/reload", "/v1/health/live", "/v1/health/ready"}

// listenControl binds the control socket. Service managers and health checks use it to reload the agent and to check
// readiness, wherever the API listens. Everything else works without it, so a failure is only logged.
func (s *Server) listenControl() {
	if s.cfg.ControlSocket == "" {
		return
	}
	ln, err := listen("unix", unixScheme+s.cfg.ControlSocket, SocketFile{})
	if err != nil {
		s.log.Warn("no control socket: reloads and health checks that use it fail", "error", err)
		return
	}
	s.plain = append(s.plain, ln)
}

// guardControl replaces guard on the control socket. http_config does not restrict the agent's own user.
func guardControl(rt *endpoint.Route) error {
	if rt == nil || !slices.Contains(controlPaths, rt.Template) {
		return endpoint.Errorf(http.StatusForbidden, "the control socket serves only %v", controlPaths)
	}
	return nil
}
