package rpc

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// ServeHTTP serves one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.beginRequest() {
		panic(http.ErrAbortHandler) // the connection is closed already
	}
	defer s.handlers.Done()
	s.route(w, r)
}

// route dispatches a request. A ServeMux would redirect keys that contain "//" or "..".
func (s *Server) route(w http.ResponseWriter, r *http.Request) {
	switch rt, known := routes[routeName(r)]; {
	case s.isMisdirected(r):
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout)) // net/http reads the rest of the body
		http.Error(w, errMisdirected.Error(), http.StatusMisdirectedRequest)
	case !known:
		s.api(w, r)
	case r.Method != rt.method:
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout)) // net/http reads the rest of the body
		http.Error(w, "only "+rt.method, http.StatusMethodNotAllowed)
	case rt.stream != nil:
		w.Header().Set(modeHeader, s.aclMode().String())
		rt.stream(s, w, r, rt.callers)
	default:
		s.answer(w, r, rt)
	}
}

// shortCalls serves a connection for short calls.
func (s *Server) shortCalls(w http.ResponseWriter, r *http.Request, _ callers) {
	s.calls.ServeHTTP(w, r)
}

// isShortCall reports whether a request may use such a connection, which keeps each response in memory.
func isShortCall(r *http.Request) bool {
	return r.URL.Path == pathApply || r.URL.Path == pathIndex || isShort(r, r.URL.Query())
}

func (s *Server) shortCall(w http.ResponseWriter, r *http.Request) {
	r.Header.Set(shortHeader, "1")
	s.route(w, r)
}

// beginRequest counts a request in handlers, unless Close has finished with the connections. An HTTP/2 request can
// outlive its connection, and even start after it has closed.
func (s *Server) beginRequest() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.handlers.Add(1)
	return true
}

// request is an admitted request with its complete body.
type request struct {
	*http.Request
	ctx  context.Context // carries the caller's token, and ends when the caller stops waiting
	body []byte          // nil for GET
}

// answer serves one request within the caller's timeout.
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
	ctx, cancel := context.WithTimeout(withCallerToken(r), wait)
	defer cancel()
	q := &request{Request: r, ctx: ctx}
	if q.body, err = readCommand(w, r); err != nil {
		replyTo(command.Result{}, err).send(w)
		return
	}
	if r.Method == http.MethodGet {
		q.body = nil // a request with a body would be relayed as POST
	}
	_ = control.SetReadDeadline(time.Time{}) // lets net/http notice when the caller disconnects
	answer := rt.answer(s, q)
	if answer.Index > 0 && r.Header.Get(clientHeader) == "" {
		s.cfg.Member.AnnounceCommit() // the caller now waits until a follower has that index
	}
	answer.send(w)
}

// refuse returns the reply to a request that is not executed.
func refuse(err error) reply { return reply{outcome: outcomeOf(false, err)} }

// index returns the leader's read index.
func (s *Server) index(q *request) reply {
	mode, ok := modes[q.URL.Query().Get("mode")]
	if !ok {
		return refuse(catalog.Errorf(catalog.Invalid, "mode is not one of default, consistent"))
	}
	if mode == catalog.Default && q.URL.Query().Has(primaryParam) {
		mode = catalog.WithPrimary
	}
	if follower, leader := s.notLeader(); follower {
		return s.redirect(q, leader)
	}
	at, err := readPosition(q.ctx, s.cfg.Member, s.cfg.State, mode)
	if err != nil {
		return reply{Effect: effectNone, outcome: outcomeOf(false, err)}
	}
	answer := reply{Index: at.index, Needed: s.cfg.State.Changes().Needed(at.index), Lineage: at.lineage}
	if q.URL.Query().Has(aclParam) {
		answer.ACLIndex = s.cfg.State.Snapshot().ACLIndex()
	}
	return answer
}

var modes = map[string]catalog.Consistency{"default": catalog.Default, "consistent": catalog.Consistent}

// primaryParam turns the mode default into [catalog.WithPrimary].
const primaryParam = "primary"

// indexParams returns the parameters that ask for the index of a mode.
func indexParams(mode catalog.Consistency) url.Values {
	switch mode {
	case catalog.Consistent:
		return url.Values{"mode": {"consistent"}}
	case catalog.WithPrimary:
		return url.Values{"mode": {"default"}, primaryParam: {"1"}}
	}
	return url.Values{"mode": {"default"}}
}

func (s *Server) peers(*request) reply {
	return reply{Peers: s.cfg.Member.Peers()}
}

// notLeader reports whether this server does not lead, and who does. A new leader accepts writes before it is ready for
// reads.
func (s *Server) notLeader() (bool, string) {
	leader, _ := s.cfg.Member.LeaderWatch()
	return leader != s.cfg.Address && !s.cfg.Member.IsLeader(), leader
}

// readCommand reads a body of at most command.MaxCommandBytes.
func readCommand(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, command.MaxCommandBytes))
	if _, over := errors.AsType[*http.MaxBytesError](err); over {
		return nil, catalog.Errorf(catalog.TooLarge, "command is over the limit of %d bytes", command.MaxCommandBytes)
	}
	if err != nil {
		return nil, effectNone.err("the command is incomplete: " + err.Error())
	}
	return body, nil
}

// redirect answers a request that needs the leader, on a server that does not lead. It names the leader, or relays the
// request if the caller asked for that.
func (s *Server) redirect(q *request, leader string) reply {
	params := q.URL.Query()
	if leader == "" || s.cfg.Relay == nil || params.Get(relayParam) == "" {
		return reply{Effect: effectNotLeader, Leader: leader}
	}
	params.Del(relayParam)
	s.cfg.Metrics.Relayed()
	return s.cfg.Relay().relay(q.ctx, leader, query{path: q.URL.Path, params: params, body: q.body})
}

// apply commits a command, and returns the part of the result that the caller may read.
func (s *Server) apply(q *request) reply {
	c, err := command.Decode(q.body)
	if err != nil {
		return refuse(catalog.Errorf(catalog.Invalid, "%w", err))
	}
	if err := s.validate(q.ctx, c); err != nil {
		return refuse(err)
	}
	q.ctx = command.WithAuthor(q.ctx, s.authorOf(q, c))
	if follower, leader := s.notLeader(); follower {
		return s.redirect(q, leader)
	}
	level := max(s.cfg.State.Snapshot().Level(), catalog.MinLevel) // a leader raises a lower one before its first write
	if err := command.RequireLevel(c, level); err != nil {
		return refuse(err)
	}
	if s.cfg.Access != nil { // checked on the leader, which has the newest tokens and rows
		if _, is := command.Parts(c)[0].(*command.SetPreparedQuery); is {
			s.queryQuota.Lock()
			defer s.queryQuota.Unlock()
		}
		if err := s.cfg.Access.Permit(q.ctx, c); err != nil {
			return refuse(err)
		}
	}
	answer := replyTo(s.execute(q.ctx, c))
	if answer.Effect == effectNone {
		// Leadership may just have moved. Save the caller a round trip.
		answer.Leader, _ = s.cfg.Member.LeaderWatch()
	}
	if answer.Effect == effectFinal || answer.Effect == effectTooLate {
		answer.Leader = s.cfg.Address        // the caller may have asked a relay, which lacks the write for a moment
		answer.Index = s.cfg.State.Applied() // at least the command's index, so that a retry is not too late again
		answer.Needed = s.cfg.State.Changes().Needed(answer.Index)
	}
	return answer
}

// authorOf returns who sent a command. The token is verified here, and the sender's claim counts only for registrations:
// an agent syncs those with another token than that of the request that made them.
func (s *Server) authorOf(q *request, c command.Command) *command.Author {
	by := command.Received(q.Header.Get(command.AuthorHeader), q.RemoteAddr)
	claimed := by.Accessor
	by.Accessor, by.SentWith = s.accessor(q.ctx), ""
	if by.Accessor != "" && claimed != "" && claimed != by.Accessor && isIdempotent(&command.Batch{Commands: command.Parts(c)}) {
		by.Accessor, by.SentWith = claimed, by.Accessor
	}
	return by
}

// validate refuses commands that no agent may send, whatever its token.
func (s *Server) validate(ctx context.Context, c command.Command) error {
	if err := command.WithinRequestLimits(c); err != nil {
		return err
	}
	for _, part := range command.Parts(c) {
		change, isACL := part.(*command.ChangeACL)
		_, isLogins := part.(*command.ChangeLogins)
		switch sender := part.Spec().Sender; {
		case sender == command.FromLeader:
			return catalog.Errorf(catalog.Denied, "Permission denied: only the leader commits a %T", part)
		case (isACL || isLogins) && s.cfg.Access == nil: // the token would become valid when ACLs are turned on
			return catalog.Errorf(catalog.Denied, "%w", acl.ErrDisabled)
		case isACL && change.Checked:
			return catalog.Errorf(catalog.Denied, "only servers may mark an ACL change as checked")
		case sender == command.FromServers && !peerOf(ctx).MaySpeakRaft():
			return errServersOnly
		}
	}
	return nil
}

// execute commits a command. A transaction that only reads gets a consistent read instead of a raft entry.
func (s *Server) execute(ctx context.Context, c command.Command) (command.Result, error) {
	if txn, is := command.Parts(c)[0].(*command.Txn); is && txn.ReadOnly() {
		if _, err := s.cfg.Member.Read(ctx, catalog.Consistent); err != nil {
			return command.Result{}, effectNone.err(err.Error())
		}
		return s.visible(ctx).ReadTxn(txn)
	}
	res, err := s.cfg.Member.Apply(ctx, c)
	if err != nil || len(res.Data) == 0 {
		return res, err
	}
	// This is not only for transactions: a repeated Once returns the result of its first command.
	return s.visible(ctx).FilterResult(res)
}
