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
	query := q.values()
	query.Set("at", at.Format(time.RFC3339Nano))
	return get[*api.PastService](ctx, c, "/v1/history/service/", service, query)
}
