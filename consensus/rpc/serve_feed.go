package rpc

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/view"
)

// noDatacenter is Consul's error text for an unreachable datacenter.
const noDatacenter = "No path to datacenter"

// feed streams a datacenter's catalog until the follower disconnects or falls behind, or the server closes.
func (s *Server) feed(w http.ResponseWriter, r *http.Request, allowed callers) {
	query := r.URL.Query()
	since, err := strconv.ParseUint(query.Get("since"), 10, 64)
	if err != nil {
		http.Error(w, "since is not an index", http.StatusBadRequest)
		return
	}
	dc := query.Get("dc")
	if dc == "" {
		dc = s.cfg.Datacenter
	}
	ctx, cancel := context.WithCancel(withCallerToken(r))
	defer cancel()
	if err := s.admitStream(ctx, cancel, r, allowed); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	src, known := s.source(dc)
	switch {
	case !known:
		http.Error(w, noDatacenter, http.StatusNotFound)
		return
	case query.Has(viaPeerParam) && (s.cfg.Relay == nil || !s.cfg.Relay().isDirect(catalog.Fold(dc))):
		http.Error(w, errNoRoute.Error(), http.StatusServiceUnavailable)
		return
	case !src.Ready(): // another server may be ready
		http.Error(w, "not ready: the catalog is still being loaded", http.StatusServiceUnavailable)
		return
	}
	src.Level = followerLevel(query)
	src.Digests, _ = strconv.Atoi(query.Get(digestParam)) // 0 for releases without digests
	defer context.AfterFunc(s.closing, cancel)()
	s.cfg.Metrics.FeedBegan()
	defer s.cfg.Metrics.FeedEnded()
	line, err := acceptFeed(w, r, cancel) // send the header now, so that the follower need not wait for rows
	if err != nil {
		return
	}
	defer line.end()
	if line.acks {
		src.Replies, src.Copy = line.replies, query.Has(copyParam)
	}
	src.Loads = s.loads
	member := memberOf(query)
	defer s.limitSilence(ctx, &src, member)()
	defer s.reportLost(r.Context(), member)
	defer s.scheduleHeartbeats(&src, member, line)()
	switch err := view.Serve(ctx, line.to, src, since); {
	case errors.Is(err, view.ErrUnread):
		s.cfg.Logger.Warn("connection that sends catalog updates closed; the agent will reconnect", "remote", r.RemoteAddr, "datacenter", dc, "error", err)
	case err == nil || ctx.Err() != nil: // the follower disconnected, or this server is closing
	default:
		s.cfg.Logger.Debug("feed ended", "remote", r.RemoteAddr, "datacenter", dc, "error", err)
	}
}

// memberOf returns the member whose liveness a feed indicates. It returns "" unless that is the node that the token was
// checked for.
func memberOf(query url.Values) string {
	member, node := query.Get(memberParam), query.Get(nodeParam)
	if node == member || node == "" && query.Has(aclParam) {
		return member
	}
	return ""
}

// followerLevel returns the highest catalog level whose rows a follower understands.
func followerLevel(query url.Values) int {
	if !query.Has(aclParam) {
		return firstLevel
	}
	level, _ := strconv.Atoi(query.Get(aclParam)) // the first release with ACLs sends "1", but ACLs belong to level 2
	return min(max(level, firstLevel+1), catalog.Level)
}

// firstLevel is the level of a follower that names none: one in another datacenter, or a release without ACLs.
const firstLevel = 1

func (s *Server) source(dc string) (view.Source, bool) {
	if s.cfg.Feed == nil {
		return view.Source{}, false
	}
	return s.cfg.Feed(catalog.Fold(dc))
}

// api passes a request to the HTTP API. It refuses /v1/agent/, which controls this agent and is normally bound to
// loopback for that reason.
func (s *Server) api(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Path // decoded, so that an escape cannot hide a segment
	switch {
	case s.cfg.API == nil, !strings.HasPrefix(path, "/v1/"), path == "/v1/agent", strings.HasPrefix(path, "/v1/agent/"):
		http.Error(w, "not served on the server port", http.StatusNotFound)
		return
	case r.Method == http.MethodGet && s.cfg.Member.Quarantined() != nil: // only its own HTTP API may show its data
		w.Header().Set(behindHeader, "1")
		http.Error(w, s.cfg.Member.Quarantined().Error(), catalog.Unavailable.HTTPStatus())
		return
	}
	s.cfg.API.ServeHTTP(w, r)
}
