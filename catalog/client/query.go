package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"muster/catalog/api"
)

const queryPath = "/v1/query"

// PreparedQueries returns the prepared queries that the token may read.
func (c *Client) PreparedQueries(ctx context.Context, q Query) ([]api.PreparedQuery, error) {
	return get[[]api.PreparedQuery](ctx, c, queryPath, "", q.values())
}

// CreatePreparedQuery creates a query and returns its ID. If the query has an ID, it keeps it; that needs
// operator:write.
func (c *Client) CreatePreparedQuery(ctx context.Context, query api.PreparedQuery) (string, error) {
	call := apiCall{method: http.MethodPost, path: queryPath}
	if query.ID != "" {
		call.query = url.Values{"id": {query.ID}}
	}
	created, err := sendJSON[struct{ ID string }](ctx, c, call, query)
	return created.ID, err
}

// UpdatePreparedQuery replaces the query with the same ID.
func (c *Client) UpdatePreparedQuery(ctx context.Context, query api.PreparedQuery) error {
	body, err := json.Marshal(query)
	if err != nil {
		return fmt.Errorf("encode the query: %w", err)
	}
	_, err = c.call(ctx, apiCall{method: http.MethodPut, path: queryPath + "/", name: query.ID, body: body})
	return err
}
