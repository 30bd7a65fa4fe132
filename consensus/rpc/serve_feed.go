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

// noDatacenter is what Consul says of a datacenter it cannot reach.
const noDatacenter = "No path to datacenter"

// feed streams a datacenter's catalog until the follower leaves, falls behind, or the server closes.
func (s *Server) feed(w http.ResponseWriter, r *http.Request, allowed callers) {
	query := r.URL.Query()
	since, err := strconv.ParseUint(query.Get("since"), 10, 64)
	if err != nil {
		http.Error(w, "since is no index", http.StatusBadRequest)
		return
	}
	dc := query.Get("dc")
	if dc == "" {
		dc = s.cfg.Datacenter
	}
	ctx, cancel := context.WithCancel(onBehalf(r))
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
	case query.Has(aroundParam) && (s.cfg.Relay == nil || !s.cfg.Relay().fedDirectly(catalog.Fold(dc))):
		http.Error(w, errNoWay.Error(), http.StatusServiceUnavailable)
		return
	case !src.Ready(): // another server may be
		http.Error(w, "not ready: the catalog is still being loaded", http.StatusServiceUnavailable)
		return
	}
	src.Level = followerLevel(query)
	src.Digests, _ = strconv.Atoi(query.Get(digestParam)) // 0 for releases that compare none
	defer context.AfterFunc(s.closing, cancel)()
	s.cfg.Metrics.FeedBegan()
	defer s.cfg.Metrics.FeedEnded()
	line, err := openLine(w, r, cancel) // the follower need not wait for rows to know that it is served
	if err != nil {
		return
	}
	defer line.end()
	if line.answers {
		src.Replies, src.Copy = line.replies, query.Has(copyParam)
	}
	src.Loads = s.loads
	member := memberOf(query)
	defer s.watch(ctx, &src, member)()
	defer s.lose(r.Context(), member)
	defer s.share(&src, member, line)()
	switch err := view.Serve(ctx, line.to, src, since); {
	case errors.Is(err, view.ErrUnread):
		s.cfg.Logger.Warn("connection that sends catalog updates closed; the agent will reconnect", "remote", r.RemoteAddr, "datacenter", dc, "error", err)
	case err == nil || ctx.Err() != nil: // the follower left, or this server closes
	default:
		s.cfg.Logger.Debug("feed ended", "remote", r.RemoteAddr, "datacenter", dc, "error", err)
	}
}

// memberOf returns the member whose liveness a feed stands for: none, unless it is the node that the token was checked for.
func memberOf(query url.Values) string {
	member, node := query.Get(memberParam), query.Get(nodeParam)
	if node == member || node == "" && query.Has(aclParam) {
		return member
	}
	return ""
}

// followerLevel returns up to which [catalog.Level] a follower knows the rows of a feed.
func followerLevel(query url.Values) int {
	if !query.Has(aclParam) {
		return firstLevel
	}
	level, _ := strconv.Atoi(query.Get(aclParam)) // "1" of the first version with ACLs, which are of the level above
	return min(max(level, firstLevel+1), catalog.Level)
}

// firstLevel is that of a follower that says nothing: one of another datacenter, or of a version without ACLs.
const firstLevel = 1

func (s *Server) source(dc string) (view.Source, bool) {
	if s.cfg.Feed == nil {
		return view.Source{}, false
	}
	return s.cfg.Feed(catalog.Fold(dc))
}

// api passes a request to the agent's HTTP API. What an agent does for itself
// (/v1/agent/) is no business of other agents: the API that they would reach is
// bound to loopback for that reason.
func (s *Server) api(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Path // decoded, so that no escape hides a segment
	switch {
	case s.cfg.API == nil, !strings.HasPrefix(path, "/v1/"), path == "/v1/agent", strings.HasPrefix(path, "/v1/agent/"):
		http.Error(w, "not served on the server port", http.StatusNotFound)
		return
	case r.Method == http.MethodGet && s.cfg.Member.Quarantined() != nil: // only its own HTTP API shows its data
		w.Header().Set(behindHeader, "1")
		http.Error(w, s.cfg.Member.Quarantined().Error(), catalog.Unavailable.HTTPStatus())
		return
	}
	s.cfg.API.ServeHTTP(w, r)
}
