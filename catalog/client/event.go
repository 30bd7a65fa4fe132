package client

import (
	"context"
	"net/http"
	"net/url"

	"muster/catalog/api"
)

// Event is an event to fire. Node, Service and Tag are regular expressions that select the receivers; an empty one
// matches all.
type Event struct {
	Name       string
	Payload    []byte // at most 4 KiB
	Node       string // matches node names
	Service    string // matches the services on a node
	Tag        string // matches those services' tags; requires Service
	Datacenter string // empty: the agent's own
}

// FireEvent fires an event and returns it with its ID.
func (c *Client) FireEvent(ctx context.Context, e Event) (*api.Event, error) {
	query := url.Values{}
	for param, value := range map[string]string{"node": e.Node, "service": e.Service, "tag": e.Tag, "dc": e.Datacenter} {
		if value != "" {
			query.Set(param, value)
		}
	}
	out := &api.Event{}
	err := c.decode(ctx, apiCall{method: http.MethodPut, path: "/v1/event/fire/", name: e.Name, query: query, body: e.Payload}, out)
	return out, err
}
