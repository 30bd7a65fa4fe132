package agent

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/httpapi/ui"
)

// processRoutes are muster's own paths for browsers, scrapers and health checks.
func (h *handlers) processRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/", endpoint.Local, endpoint.Get(endpoint.Public, h.root)),
		endpoint.NewRoute("/metrics", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.metrics)),
		endpoint.NewRoute("/ui/{file}", endpoint.Local, endpoint.Get(endpoint.Public, h.ui)),
		endpoint.NewRoute("/v1/health/live", endpoint.Local, endpoint.Get(endpoint.Public, h.live)),
		endpoint.NewRoute("/v1/health/ready", endpoint.Local, endpoint.Get(endpoint.Public, h.ready)),
	}
}

// root sends people who open the address in a browser to the UI.
func (h *handlers) root(*endpoint.Request) (endpoint.Response, error) {
	if h.UI == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "the UI is off; the API is under /v1/")
	}
	return endpoint.Response{Status: http.StatusTemporaryRedirect, Header: http.Header{"Location": {"/ui/"}}}, nil
}

func (h *handlers) ui(r *endpoint.Request) (endpoint.Response, error) {
	if page, found := ui.Manual(r.Args["file"]); found {
		return endpoint.Response{Handler: page}, nil
	}
	if h.UI == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "the UI is off; start the agent with -ui")
	}
	return endpoint.Response{Handler: h.UI}, nil
}

func (h *handlers) metrics(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{Handler: h.MetricsHandler}, nil
}

// live answers as long as the process can answer at all.
func (h *handlers) live(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.Text("alive"), nil
}

// ready answers 200 once this agent has a state to answer from, and 503 before, which load balancers and Kubernetes look for.
// An agent whose disk is full keeps answering, and says so.
func (h *handlers) ready(*endpoint.Request) (endpoint.Response, error) {
	if h.Unfit != nil {
		if err := h.Unfit(); err != nil {
			return endpoint.Response{}, endpoint.Errorf(http.StatusServiceUnavailable, "not ready: %s", err)
		}
	}
	if !h.Ready() {
		return endpoint.Response{}, endpoint.Errorf(http.StatusServiceUnavailable, "not ready: the catalog is still being loaded")
	}
	text := "ready"
	if h.Paused != nil {
		if err := h.Paused(); err != nil {
			text = "ready, but " + err.Error()
		}
	}
	return endpoint.Text(text), nil
}

// maxProfileSeconds is how long a profile may take.
const maxProfileSeconds = 600

// debugRoutes are the profiles of the process. Without enable_debug there are none.
func (h *handlers) debugRoutes() []endpoint.Route {
	if !h.EnableDebug {
		return nil
	}
	return []endpoint.Route{
		endpoint.NewRoute("/debug/pprof/{profile}", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.profile), endpoint.Post(endpoint.AgentRead, h.profile)),
	}
}

// profiles are those that take time, and how they are taken; all others are looked up by name.
var profiles = map[string]http.HandlerFunc{
	"":        pprof.Index,
	"cmdline": pprof.Cmdline,
	"profile": pprof.Profile,
	"symbol":  pprof.Symbol,
	"trace":   pprof.Trace,
}

// namedProfiles are what the runtime keeps. Others that a library may add are not shown.
var namedProfiles = []string{"allocs", "block", "goroutine", "heap", "mutex", "threadcreate"}

// profile serves one, to processes of this machine alone: it shows addresses and
// what stands in memory, and takes its time from everybody else.
func (h *handlers) profile(r *endpoint.Request) (endpoint.Response, error) {
	if !endpoint.OverUnixSocket(r.Request) && !fromLoopback(r.RemoteAddr) {
		return endpoint.Response{}, catalog.Errorf(catalog.Denied, "profiles are available only on the agent's own machine")
	}
	name := r.Args["profile"]
	take, ok := profiles[name]
	if !ok {
		if !slices.Contains(namedProfiles, name) {
			return endpoint.Response{}, catalog.Errorf(catalog.NotFound, "no profile %.40q", name)
		}
		take = pprof.Handler(name).ServeHTTP
	}
	seconds, err := r.Uint("seconds")
	if err != nil {
		return endpoint.Response{}, err
	}
	if seconds > maxProfileSeconds {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "seconds: %d is more than %d", seconds, maxProfileSeconds)
	}
	r.ClearWriteDeadline()
	return endpoint.Response{Blocked: true, Handler: take}, nil
}

// fromLoopback reports whether an address is of this machine.
func fromLoopback(address string) bool {
	from, err := netip.ParseAddrPort(address)
	return err == nil && from.Addr().Unmap().IsLoopback()
}

// Logs is where agent/monitor listens in.
type Logs interface {
	// Subscribe returns the log lines from now on, at level or above, each with its
	// newline, until ctx ends; the channel may be closed then. A reader that falls
	// behind loses lines; it never makes anyone wait.
	Subscribe(ctx context.Context, level slog.Level, json bool) <-chan []byte
}

// logLevels are the levels a monitor may ask for, by the names Consul has for them.
var logLevels = map[string]slog.Level{
	"":      slog.LevelInfo,
	"trace": slog.LevelDebug - 4,
	"debug": slog.LevelDebug,
	"info":  slog.LevelInfo,
	"warn":  slog.LevelWarn,
	"err":   slog.LevelError,
	"error": slog.LevelError,
}

// agentMonitor streams the agent's log until the client goes away or the server closes.
func (h *handlers) agentMonitor(r *endpoint.Request) (endpoint.Response, error) {
	name := r.Query.Get("loglevel")
	level, ok := logLevels[catalog.Fold(name)]
	if !ok {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "loglevel: %.40q is not one of trace, debug, info, warn, error", name)
	}
	json, err := r.Flag("logjson")
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{Blocked: true, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.stream(w, r, level, json)
	})}, nil
}

func (h *handlers) stream(w http.ResponseWriter, r *http.Request, level slog.Level, json bool) {
	w.Header().Set("Content-Type", endpoint.PlainText)
	if r.Method == http.MethodHead {
		return
	}
	lines := h.Logs.Subscribe(r.Context(), level, json)
	control := http.NewResponseController(w)
	w.WriteHeader(http.StatusOK)
	for {
		// An HTTP/2 stream dies of a deadline even between writes, so there is none then.
		if control.Flush() != nil || control.SetWriteDeadline(time.Time{}) != nil {
			return
		}
		select {
		case line, ok := <-lines:
			if !ok || !writeLines(w, control, line, lines) {
				return
			}
		case <-h.Closing:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// writeLines writes a line and what else is there, and reports whether the client takes it.
func writeLines(w http.ResponseWriter, control *http.ResponseController, line []byte, more <-chan []byte) bool {
	for {
		if control.SetWriteDeadline(time.Now().Add(endpoint.WriteTimeout)) != nil {
			return false
		}
		if _, err := w.Write(line); err != nil {
			return false
		}
		select {
		case next, ok := <-more:
			if !ok {
				return true // the channel says so again
			}
			line = next
		default:
			return true
		}
	}
}
