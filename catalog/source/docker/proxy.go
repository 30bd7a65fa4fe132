package docker

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"time"
)

// Proxy returns a read-only handler for clients that may not open the engine's socket, which grants root access. It
// serves GET requests for the container list, for one container and for events. Responses contain only what services
// are derived from: all environment variables and labels are removed, except those that describe services.
func Proxy(e *Engine, log *slog.Logger) http.Handler {
	d := proxy{e, log}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /containers/json", d.list)
	mux.HandleFunc("GET /containers/{id}/json", d.inspect)
	mux.HandleFunc("GET /events", d.events)
	return mux
}

type proxy struct {
	engine *Engine
	log    *slog.Logger
}

func (d proxy) list(w http.ResponseWriter, r *http.Request) {
	ids, name, err := d.engine.List(r.Context())
	if err != nil {
		d.fail(w, r, err)
		return
	}
	list := make([]struct{ ID string }, len(ids))
	for i, id := range ids {
		list[i].ID = id
	}
	if name == podman {
		name = "libpod"
	}
	w.Header().Set("Server", name) // clients identify the engine by this header
	d.respond(w, r, list)
}

func (d proxy) inspect(w http.ResponseWriter, r *http.Request) {
	c, err := d.engine.Inspect(r.Context(), r.PathValue("id"))
	if err != nil {
		d.fail(w, r, err)
		return
	}
	c.redact()
	d.respond(w, r, c)
}

func (d proxy) events(w http.ResponseWriter, r *http.Request) {
	since := time.Now()
	if seconds, err := strconv.ParseFloat(r.URL.Query().Get("since"), 64); err == nil {
		since = time.UnixMicro(int64(seconds * 1e6))
	}
	flush := http.NewResponseController(w)
	out := json.NewEncoder(w)
	begun := false
	err := d.engine.Events(r.Context(), since, func(e Event) {
		begun = true
		e.redact()
		if out.Encode(e) == nil { // after a write error the request's context ends
			_ = flush.Flush()
		}
	})
	if r.Context().Err() != nil {
		return
	}
	if begun {
		d.log.Debug("stream of events ended", "error", err)
		return
	}
	d.fail(w, r, err)
}

func (d proxy) respond(w http.ResponseWriter, r *http.Request, value any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(value); err != nil && r.Context().Err() == nil {
		d.log.Debug("cannot send response", "path", r.URL.Path, "error", err)
	}
}

func (d proxy) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil {
		return
	}
	status := http.StatusBadGateway
	if gone := (notFoundError{}); errors.As(err, &gone) {
		status = http.StatusNotFound
	} else {
		d.log.Debug("engine did not answer", "path", r.URL.Path, "error", err)
	}
	http.Error(w, err.Error(), status)
}
