package httpapi

import (
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"muster/catalog/httpapi/internal/endpoint"
)

// unmatched names paths without a route in metrics and logs.
const unmatched = "unmatched"

// ServeHTTP serves one request. It recovers from panics in the handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	start := time.Now()
	r = withoutLeadingSlashes(r)
	s.metrics.Started()
	rt, args := s.router.Match(r.URL.EscapedPath())
	template := unmatched
	if rt != nil {
		template = rt.Template
	}
	if !endpoint.FromAgent(r) {
		for name, value := range s.cfg.ResponseHeaders {
			w.Header().Set(name, value)
		}
	}
	out := &recorder{ResponseWriter: w}
	blocked := false
	defer func() {
		p := recover()
		if p != nil {
			s.panicked(out, template, p)
		}
		took := time.Since(start)
		s.metrics.Served(template, out.code(), took, blocked)
		s.log.Debug("http request", "method", r.Method, "route", template, "status", out.code(), "took", took, "from", r.RemoteAddr)
		if p != nil && out.aborted {
			panic(http.ErrAbortHandler) // net/http then closes the connection, so that a partial response cannot pass for a complete one
		}
	}()
	blocked = s.serve(out, r, rt, args)
}

// withoutLeadingSlashes turns "//v1/kv/a" into "/v1/kv/a". Clients send such paths if their configured address ends in
// a slash. A redirect would not work, because Go's client follows it with a GET.
func withoutLeadingSlashes(r *http.Request) *http.Request {
	if !strings.HasPrefix(r.URL.Path, "//") {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.Path = "/" + strings.TrimLeft(r.URL.Path, "/")
	if r.URL.RawPath != "" {
		r.URL.RawPath = "/" + strings.TrimLeft(r.URL.RawPath, "/")
	}
	return r
}

// panicked turns a handler's panic into a 500. If the response has started, it aborts the connection instead.
func (s *Server) panicked(w *recorder, template string, p any) {
	w.aborted = w.status != 0
	if p == http.ErrAbortHandler {
		w.aborted = true
		return
	}
	s.log.Error("http handler panicked", "route", template, "panic", p, "stack", string(debug.Stack()))
	if w.status == 0 {
		s.dispatcher.SendError(w, endpoint.Errorf(http.StatusInternalServerError, endpoint.InternalErrorText))
	}
}

// serve answers a request and reports whether it blocked or streamed.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, rt *endpoint.Route, args map[string]string) (blocked bool) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	endpoint.SetDeadlines(w, r)
	var err error
	if s.dispatcher.OverControlSocket(r) {
		err = guardControl(rt)
	} else {
		err = s.guard(r)
	}
	if err == nil && rt == nil {
		err = endpoint.ErrNoRoute
	}
	if err != nil {
		s.dispatcher.Reject(w, r, err)
		return false
	}
	return s.dispatcher.Serve(w, r, rt, args)
}

// recorder records the status code that was sent.
type recorder struct {
	http.ResponseWriter
	status  int  // 0: nothing has been sent yet
	aborted bool // the connection must not be reused
}

// WriteHeader implements http.ResponseWriter.
func (w *recorder) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *recorder) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController reach deadlines and flushing.
func (w *recorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *recorder) code() int {
	if w.status == 0 {
		return http.StatusOK
	}
	return w.status
}
