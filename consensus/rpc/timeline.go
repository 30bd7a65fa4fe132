package rpc

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"muster/catalog"
)

// pathTimeline serves a part of a server's timeline to a server that lacks it.
const pathTimeline = "/rpc/timeline"

func (s *Server) timeline(w http.ResponseWriter, r *http.Request, c callers) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout))
	_ = control.SetWriteDeadline(time.Now().Add(maxWait))
	events, err := s.exportTimeline(r, c)
	if err != nil {
		http.Error(w, err.Error(), catalog.CodeOf(err).HTTPStatus())
		return
	}
	_, _ = w.Write(events) // the caller notices an incomplete copy
}

func (s *Server) exportTimeline(r *http.Request, c callers) ([]byte, error) {
	if err := s.admit(r, c); err != nil {
		return nil, err
	}
	after, badAfter := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	through, badThrough := strconv.ParseUint(r.URL.Query().Get("through"), 10, 64)
	if errors.Join(badAfter, badThrough) != nil {
		return nil, catalog.Errorf(catalog.Invalid, "after and through must be log indexes")
	}
	return s.cfg.Peers.Timeline(after, through)
}

// Timeline returns the events of the log entries after one index and through another, from the server at addr.
func (f *Forwarder) Timeline(ctx context.Context, addr string, after, through uint64) (io.ReadCloser, error) {
	params := url.Values{"after": {strconv.FormatUint(after, 10)}, "through": {strconv.FormatUint(through, 10)}}
	resp, err := f.roundTrip(ctx, "", addr, query{path: pathTimeline, params: params})
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		code := catalog.Unavailable
		if resp.StatusCode == http.StatusForbidden {
			code = catalog.Denied
		}
		return nil, catalog.Errorf(code, "ask %s: %w", addr, responseError(resp))
	}
	return resp.Body, nil
}
