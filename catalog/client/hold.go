package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"muster/catalog/api"
)

const holdsPath = "/v1/holds"

// Holds returns the holds that the token may read.
func (c *Client) Holds(ctx context.Context, q Query) ([]api.Hold, error) {
	return get[[]api.Hold](ctx, c, holdsPath, "", q.values())
}

// SetHold sets a hold, or with DryRun only returns what it would take out. An empty datacenter means the agent's own.
func (c *Client) SetHold(ctx context.Context, hold api.HoldRequest, datacenter string) (*api.HoldPreview, error) {
	body, err := json.Marshal(hold)
	if err != nil {
		return nil, fmt.Errorf("encode the hold: %w", err)
	}
	var preview api.HoldPreview
	err = c.decode(ctx, apiCall{method: http.MethodPut, path: holdsPath, query: Query{Datacenter: datacenter}.values(), body: body}, &preview)
	return &preview, err
}

// LiftHold lifts the hold that has exactly this selection. It returns false if there is none.
func (c *Client) LiftHold(ctx context.Context, selection api.Selection, datacenter string) (lifted bool, err error) {
	body, err := json.Marshal(selection)
	if err != nil {
		return false, fmt.Errorf("encode the selection: %w", err)
	}
	err = c.decode(ctx, apiCall{method: http.MethodPut, path: holdsPath + "/lift", query: Query{Datacenter: datacenter}.values(), body: body}, &lifted)
	return lifted, err
}
