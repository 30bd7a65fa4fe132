package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/httpapi/internal/endpoint"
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

// root redirects browsers to the UI.
func (h *handlers) root(*endpoint.Request) (endpoint.Response, error) {
	if h.UI == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "the UI is off; the API is under /v1/")
	}
	return endpoint.Response{Status: http.StatusTemporaryRedirect, Header: http.Header{"Location": {"/ui/"}}}, nil
}

func (h *handlers) ui(r *endpoint.Request) (endpoint.Response, error) {
	// The manual is served even if the UI is off, because alerts link to the runbook.
	folder, _, _ := strings.Cut(r.Args["file"], "/")
	if folder == "docs" {
		return endpoint.Response{Handler: h.manual}, nil
	}

	if h.UI == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "the UI is off; start the agent with -ui")
	}
	return endpoint.Response{Handler: h.UI}, nil
}

// live succeeds whenever the process can respond.
func (h *handlers) live(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.Text("alive"), nil
}

// ready returns 200 once the agent has a state to answer from, and 503 before that, as load balancers and Kubernetes
// expect. An agent with a full disk stays ready and mentions it in the body.
//
// An agent on its former settings should get traffic, but must stop a rollout. So only ?current-settings fails for it.
func (h *handlers) ready(r *endpoint.Request) (endpoint.Response, error) {
	current, err := r.Flag("current-settings")
	if err != nil {
		return endpoint.Response{}, err
	}
	if current && h.UnusedSettings != nil {
		if err := h.UnusedSettings(); err != nil {
			if h.ACL.Configured() && !r.OverControlSocket() { // the reason names files and keys, and this route checks no token
				err = errors.New("some of the agent's settings are not in force: run `muster doctor` there")
			}
			return endpoint.Response{}, endpoint.Errorf(http.StatusServiceUnavailable, "not ready: %s", err)
		}
	}

	if err := h.Readiness.NotReady(); err != nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusServiceUnavailable, "not ready: %s", err)
	}
	if !h.Readiness.Ready() {
		return endpoint.Response{}, endpoint.Errorf(http.StatusServiceUnavailable, "not ready: the catalog is still being loaded")
	}
	text := "ready"
	if err := h.Readiness.Paused(); err != nil {
		text = "ready, but " + err.Error()
	}
	return endpoint.Text(text), nil
}

// maxProfileSeconds limits the duration of a profile.
const maxProfileSeconds = 600

// debugRoutes serve the process's profiles. They exist only with enable_debug.
func (h *handlers) debugRoutes() []endpoint.Route {
	if !h.EnableDebug {
		return nil
	}
	return []endpoint.Route{
		endpoint.NewRoute("/debug/pprof/{profile}", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.profile), endpoint.Post(endpoint.AgentRead, h.profile)),
	}
}

// profiles are those with a handler of their own. All others are looked up by name.
var profiles = map[string]http.HandlerFunc{
	"":        pprof.Index,
	"cmdline": pprof.Cmdline,
	"profile": pprof.Profile,
	"symbol":  pprof.Symbol,
	"trace":   pprof.Trace,
}

// namedProfiles are the runtime's profiles. Profiles that libraries register are not served.
var namedProfiles = []string{"allocs", "block", "goroutine", "heap", "mutex", "threadcreate"}

// profile serves a profile to local clients only, because it reveals addresses and memory contents and slows down the
// agent.
func (h *handlers) profile(r *endpoint.Request) (endpoint.Response, error) {
	if !endpoint.OverUnixSocket(r.Request) && !fromLoopback(r.RemoteAddr) {
		return endpoint.Response{}, catalog.Errorf(catalog.Denied, "profiles are available only on the agent's own machine")
	}
	name := r.Args["profile"]
	serve, ok := profiles[name]
	if !ok {
		if !slices.Contains(namedProfiles, name) {
			return endpoint.Response{}, catalog.Errorf(catalog.NotFound, "no profile %.40q", name)
		}
		serve = pprof.Handler(name).ServeHTTP
	}
	seconds, err := r.Uint("seconds")
	if err != nil {
		return endpoint.Response{}, err
	}
	if seconds > maxProfileSeconds {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "seconds: %d is more than %d", seconds, maxProfileSeconds)
	}
	r.ClearWriteDeadline()
	return endpoint.Response{Blocked: true, Handler: serve}, nil
}

func fromLoopback(address string) bool {
	from, err := netip.ParseAddrPort(address)
	return err == nil && from.Addr().Unmap().IsLoopback()
}

// Logs is the source of agent/monitor.
type Logs interface {
	// Subscribe returns future log lines at level or above, each with its newline, until ctx ends. The channel may be
	// closed then. A slow reader loses lines and never blocks the logger.
	Subscribe(ctx context.Context, level slog.Level, json bool) <-chan []byte
}

// logLevels maps Consul's level names to slog levels.
var logLevels = map[string]slog.Level{
	"":      slog.LevelInfo,
	"trace": slog.LevelDebug - 4,
	"debug": slog.LevelDebug,
	"info":  slog.LevelInfo,
	"warn":  slog.LevelWarn,
	"err":   slog.LevelError,
	"error": slog.LevelError,
}

// agentMonitor streams the agent's log until the client disconnects or the server closes.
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
		h.streamLogs(w, r, level, json)
	})}, nil
}

func (h *handlers) streamLogs(w http.ResponseWriter, r *http.Request, level slog.Level, json bool) {
	w.Header().Set("Content-Type", endpoint.PlainText)
	if r.Method == http.MethodHead {
		return
	}
	lines := h.Logs.Subscribe(r.Context(), level, json)
	control := http.NewResponseController(w)
	w.WriteHeader(http.StatusOK)
	for {
		// Clear the deadline between writes, because an expired deadline kills an idle HTTP/2 stream.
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

// writeLines writes a line and any others that are ready. It reports whether the writes succeeded.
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
				return true // the caller sees the closed channel next
			}
			line = next
		default:
			return true
		}
	}
}
