package client

import (
	"context"
	"encoding/json"
	"fmt"

	"muster/catalog"
)

// Service is the definition of a service to register.
type Service = catalog.ServiceDefinition

// RegisterService registers a service with the agent, or replaces the one with its ID. As with Consul's clients,
// existing checks that def lacks remain.
func (c *Client) RegisterService(ctx context.Context, def Service) error {
	// The struct can be sent as it is: the API ignores case and underscores in keys, gives zero values the same
	// meaning, and accepts durations in nanoseconds.
	body, err := json.Marshal(def)
	if err != nil {
		return fmt.Errorf("encode service %q: %w", def.Name, err)
	}
	_, err = c.put(ctx, "/v1/agent/service/register", "", nil, body)
	return err
}
