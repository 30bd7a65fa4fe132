package httpapi

import (
	"net/http"

	"muster/catalog/httpapi/ui"
)

// selfRoutes are muster's own paths, outside Consul's API.
func (s *Server) selfRoutes() []route {
	return []route{
		{template: "/", place: ofAgent, methods: get(open, s.root)},
		{template: "/metrics", place: ofAgent, methods: get(readsAgent, s.metrics)},
		{template: "/ui/{file}", place: ofAgent, methods: get(open, s.ui)},
		{template: "/v1/health/live", place: ofAgent, methods: get(open, s.live)},
		{template: "/v1/health/ready", place: ofAgent, methods: get(open, s.ready)},
		{template: "/v1/events/stream", place: ofAgent, methods: get(perObject, s.eventStream)},
		{template: "/v1/prometheus/sd", place: ofView, methods: get(perObject, s.prometheusSD)},
		{template: "/v1/internal/ui/nodes", place: ofView, methods: get(perObject, s.internalUINodes)},
	}
}

const plainText = "text/plain; charset=utf-8"

// root sends people who open the address in a browser to the UI.
func (s *Server) root(*request) (answer, error) {
	if s.deps.UI == nil {
		return answer{}, failf(http.StatusNotFound, "the UI is off; the API is under /v1/")
	}
	return answer{status: http.StatusTemporaryRedirect, header: http.Header{"Location": {"/ui/"}}}, nil
}

func (s *Server) ui(r *request) (answer, error) {
	if page, found := ui.Manual(r.args["file"]); found {
		return answer{serve: page}, nil
	}
	if s.deps.UI == nil {
		return answer{}, failf(http.StatusNotFound, "the UI is off; start the agent with -ui")
	}
	return answer{serve: s.deps.UI}, nil
}

func (s *Server) metrics(*request) (answer, error) {
	return answer{serve: s.deps.MetricsHandler}, nil
}

// live answers as long as the process can answer at all.
func (s *Server) live(*request) (answer, error) {
	return answer{raw: []byte("alive"), kind: plainText}, nil
}

// ready answers 200 once this agent has a state to answer from, and 503 before, which load balancers and Kubernetes look for.
// An agent whose disk is full keeps answering, and says so.
func (s *Server) ready(*request) (answer, error) {
	if s.deps.Unfit != nil {
		if err := s.deps.Unfit(); err != nil {
			return answer{}, failf(http.StatusServiceUnavailable, "not ready: %s", err)
		}
	}
	if !s.deps.Ready() {
		return answer{}, failf(http.StatusServiceUnavailable, "not ready: the catalog is still being loaded")
	}
	text := "ready"
	if s.deps.Paused != nil {
		if err := s.deps.Paused(); err != nil {
			text = "ready, but " + err.Error()
		}
	}
	return answer{raw: []byte(text), kind: plainText}, nil
}
