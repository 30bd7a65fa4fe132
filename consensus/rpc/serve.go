package rpc

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// ServeHTTP serves one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.enter() {
		panic(http.ErrAbortHandler) // the connection has ended already
	}
	defer s.handlers.Done()
	s.route(w, r)
}

// route is not a ServeMux: that would redirect keys that hold "//" or "..".
func (s *Server) route(w http.ResponseWriter, r *http.Request) {
	switch rt, known := routes[routeName(r)]; {
	case !known:
		s.api(w, r)
	case r.Method != rt.method:
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout)) // net/http reads the rest of the body
		http.Error(w, "only "+rt.method, http.StatusMethodNotAllowed)
	case rt.stream != nil:
		w.Header().Set(modeHeader, s.cfg.Access.mode().String())
		rt.stream(s, w, r, rt.callers)
	default:
		s.answer(w, r, rt)
	}
}

// enter counts a request in, until Close has seen the last one out: a request of
// HTTP/2 may outlive its connection, and even begin behind its end.
func (s *Server) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return false
	}
	s.handlers.Add(1)
	return true
}

// question is an admitted request with its whole body.
type question struct {
	*http.Request
	ctx  context.Context // carries the caller's token, and ends when the caller stops waiting
	body []byte          // nil without one
}

// answer serves one question within the time its asker has.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, rt endpoint) {
	control, now := http.NewResponseController(w), time.Now()
	_ = control.SetReadDeadline(now.Add(bodyTimeout))
	_ = control.SetWriteDeadline(now.Add(bodyTimeout + maxWait + writeTimeout))
	wait, err := waitOf(r.Header)
	if err == nil {
		err = s.admit(r, rt.callers)
	}
	if err != nil {
		refuse(err).send(w)
		return
	}
	ctx, cancel := context.WithTimeout(onBehalf(r), wait)
	defer cancel()
	q := &question{Request: r, ctx: ctx}
	if q.body, err = readCommand(w, r); err != nil {
		replyTo(command.Result{}, err).send(w)
		return
	}
	if r.Method == http.MethodGet {
		q.body = nil // a question with a body is relayed as POST
	}
	_ = control.SetReadDeadline(time.Time{}) // net/http may now notice that the asker left
	rt.answer(s, q).send(w)
}

// refuse returns the reply to a question that is not acted on.
func refuse(err error) reply { return reply{outcome: outcomeOf(false, err)} }

// index tells the index that a state must reach.
func (s *Server) index(q *question) reply {
	mode, ok := modes[q.URL.Query().Get("mode")]
	if !ok {
		return refuse(catalog.Errorf(catalog.Invalid, "mode is not one of default, consistent"))
	}
	if away, leader := s.away(); away {
		return s.elsewhere(q, leader)
	}
	at, err := readPosition(q.ctx, s.cfg.Member, s.cfg.State(), mode)
	if err != nil {
		return reply{Effect: nothing, outcome: outcomeOf(false, err)}
	}
	return reply{Index: at.index, Lineage: at.lineage}
}

var modes = map[string]catalog.Consistency{"default": catalog.Default, "consistent": catalog.Consistent}

// nameOf is the inverse of modes.
func nameOf(mode catalog.Consistency) string {
	if mode == catalog.Consistent {
		return "consistent"
	}
	return "default"
}

func (s *Server) peers(*question) reply {
	return reply{Peers: s.cfg.Member.Peers()}
}

// away reports whether another server leads, or none, and which. Raft's leader
// takes writes already while it is getting ready for reads.
func (s *Server) away() (bool, string) {
	leader, _ := s.cfg.Member.LeaderWatch()
	return leader != s.cfg.Address && !s.cfg.Member.IsLeader(), leader
}

// readCommand reads a body of at most catalog.MaxCommandBytes.
func readCommand(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, command.MaxCommandBytes))
	if _, over := errors.AsType[*http.MaxBytesError](err); over {
		return nil, catalog.Errorf(catalog.TooLarge, "command is over the limit of %d bytes", command.MaxCommandBytes)
	}
	if err != nil {
		return nil, nothing.err("the command did not arrive whole: " + err.Error())
	}
	return body, nil
}
