package client

import (
	"context"
	"strconv"
	"time"

	"muster/catalog/api"
)

// HistoryFilter selects events of the timeline. The zero value selects all.
type HistoryFilter struct {
	Service, Node string
	Key           *string // a prefix; it excludes Service and Node
	Since, Until  time.Time
	Limit         int // 0: the server's default
}

// History returns events of the timeline, oldest first.
func (c *Client) History(ctx context.Context, which HistoryFilter, q Query) (*api.History, error) {
	query := q.values()
	if which.Service != "" {
		query.Set("service", which.Service)
	}
	if which.Node != "" {
		query.Set("node", which.Node)
	}
	if which.Key != nil {
		query.Set("key", *which.Key)
	}
	if !which.Since.IsZero() {
		query.Set("since", which.Since.Format(time.RFC3339Nano))
	}
	if !which.Until.IsZero() {
		query.Set("until", which.Until.Format(time.RFC3339Nano))
	}
	if which.Limit != 0 {
		query.Set("limit", strconv.Itoa(which.Limit))
	}
	return get[*api.History](ctx, c, "/v1/history", "", query)
}

// ServiceAt returns the instances that a service had at a moment, with their health.
func (c *Client) ServiceAt(ctx context.Context, service string, at time.Time, q Query) (*api.PastService, error) {
	return c.NameAt(ctx, PastName{Service: service, At: at}, q)
}

// PastName selects a name of a service in the past.
type PastName struct {
	Service string
	Tag     string // the part of the name left of the service; may be empty
	At      time.Time
	// Span asks for how long instances were out of DNS during that time before At. It is at most a second.
	Span time.Duration
}

// NameAt is like ServiceAt, with the verdicts for one name of the service.
func (c *Client) NameAt(ctx context.Context, name PastName, q Query) (*api.PastService, error) {
	query := q.values()
	query.Set("at", name.At.Format(time.RFC3339Nano))
	if name.Tag != "" {
		query.Set("tag", name.Tag)
	}
	if name.Span != 0 {
		query.Set("span", name.Span.String())
	}
	return get[*api.PastService](ctx, c, "/v1/history/service/", name.Service, query)
}
