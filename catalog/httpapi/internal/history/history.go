// Package history serves the timeline: what happened, and who did it.
package history

import (
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/timeline"
)

// Timeline answers for the past. See timeline.Timeline.
type Timeline interface {
	Events(timeline.Query, *timeline.Reader) (*api.History, error)
	At(m timeline.Moment, reader *timeline.Reader) (*api.PastService, error)
}

type handlers struct {
	timeline Timeline
	acl      *endpoint.ACL // nil: ACLs are disabled
	// turn admits one query at a time. The others wait here, where they can be cancelled and delay no write of the file.
	turn chan struct{}
}

// Routes returns the routes of this package. The timeline is nil on client agents, which forward the requests.
func Routes(t Timeline, a *endpoint.ACL) []endpoint.Route {
	h := handlers{t, a, make(chan struct{}, 1)}
	return []endpoint.Route{
		endpoint.NewRoute("/v1/history", endpoint.OnServer, endpoint.Get(endpoint.PerObject, h.events)),
		endpoint.NewRoute("/v1/history/service/{name}", endpoint.OnServer, endpoint.Get(endpoint.PerObject, h.serviceAt)),
	}
}

// The default and the largest value of ?limit.
const (
	defaultLimit = 1000
	maxLimit     = 100_000
)

func (h handlers) events(r *endpoint.Request) (endpoint.Response, error) {
	q := timeline.Query{Service: r.Query.Get("service"), Node: r.Query.Get("node"), Limit: defaultLimit}
	if r.Has("key") {
		if q.Key = new(r.Query.Get("key")); q.Service+q.Node != "" {
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "key: cannot be combined with service or node")
		}
	}
	var err error
	if q.Since, err = moment(r, "since"); err != nil {
		return endpoint.Response{}, err
	}
	if q.Until, err = moment(r, "until"); err != nil {
		return endpoint.Response{}, err
	}
	if !q.Until.IsZero() && q.Until.Before(q.Since) {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "until: is before since")
	}
	if r.Has("limit") {
		limit, err := r.Uint("limit")
		if err != nil || limit < 1 || limit > maxLimit {
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "limit: %.40q is not a number in 1..%d", r.Query.Get("limit"), maxLimit)
		}
		q.Limit = int(limit)
	}
	return read(h, r, func(reader *timeline.Reader) (*api.History, error) { return h.timeline.Events(q, reader) })
}

func (h handlers) serviceAt(r *endpoint.Request) (endpoint.Response, error) {
	name, err := r.PathName("name")
	if err != nil {
		return endpoint.Response{}, err
	}
	at, err := moment(r, "at")
	if err != nil {
		return endpoint.Response{}, err
	}
	if at.IsZero() {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "at: is missing; write it as 10m or 2026-01-02T03:12:30Z")
	}
	m := timeline.Moment{Service: name, Tag: r.Query.Get("tag"), At: at}
	if r.Has("span") {
		if m.Span, err = time.ParseDuration(r.Query.Get("span")); err != nil {
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "span: %.40q is no duration; write it as 1s or 250ms", r.Query.Get("span"))
		}
	}
	if err := r.Authorize(acl.Service, acl.Read, name); err != nil {
		return endpoint.Response{}, err
	}
	return read(h, r, func(reader *timeline.Reader) (*api.PastService, error) { return h.timeline.At(m, reader) })
}

// read runs a query with the caller's rights.
func read[T any](h handlers, r *endpoint.Request, query func(*timeline.Reader) (T, error)) (endpoint.Response, error) {
	r.CatchUp()
	ctx, cancel := r.WithHoldTimeout()
	defer cancel()
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return endpoint.Response{}, catalog.Errorf(catalog.Unavailable, "this server is busy with other queries of the history; try again")
	}
	reader := &timeline.Reader{Caller: r.Caller(), KeyListPolicy: h.acl != nil && h.acl.Config().EnableKeyListPolicy}
	result, err := query(reader)
	if err == nil && reader.Filtered {
		if r.Filtered = !r.WaiveFiltering(); !r.Filtered {
			result, err = query(&timeline.Reader{})
		}
	}
	return endpoint.JSON(result), err
}

// moment parses a time, or a duration that counts back from now. It is zero if the parameter is absent.
func moment(r *endpoint.Request, param string) (time.Time, error) {
	text := r.Query.Get(param)
	if text == "" {
		return time.Time{}, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return time.Now().Add(-ago), nil
	}
	when, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return when, catalog.Errorf(catalog.Invalid, "%s: %.40q is no time; write it as 12h or 2026-01-02T03:12:30Z, and + as %%2B", param, text)
	}
	return when, nil
}
