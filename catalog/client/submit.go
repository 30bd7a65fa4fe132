package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// Submit sends body as JSON with PUT. The path must need no escaping.
func (c *Client) Submit(ctx context.Context, path string, body any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return fmt.Errorf("encode the body of %s: %w", path, err)
	}
	_, err = c.call(ctx, apiCall{method: http.MethodPut, path: path, body: text})
	return err
}
