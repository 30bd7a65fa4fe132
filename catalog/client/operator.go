package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"muster/catalog/api"
)

const (
	raftPeerPath  = "/v1/operator/raft/peer"
	autopilotPath = "/v1/operator/autopilot/configuration"
)

// RaftConfiguration returns the members of raft.
func (c *Client) RaftConfiguration(ctx context.Context, q Query) (*api.RaftConfiguration, error) {
	return get[*api.RaftConfiguration](ctx, c, "/v1/operator/raft/configuration", "", q.values())
}

// RemoveRaftPeerByID removes the server with the ID from the raft configuration. An empty datacenter means the agent's
// own.
func (c *Client) RemoveRaftPeerByID(ctx context.Context, id, datacenter string) error {
	return c.removeRaftPeer(ctx, "id", id, datacenter)
}

// RemoveRaftPeerAt removes the server at a host:port from the raft configuration.
func (c *Client) RemoveRaftPeerAt(ctx context.Context, address, datacenter string) error {
	return c.removeRaftPeer(ctx, "address", address, datacenter)
}

func (c *Client) removeRaftPeer(ctx context.Context, param, value, datacenter string) error {
	query := Query{Datacenter: datacenter}.values()
	query.Set(param, value)
	_, err := c.call(ctx, apiCall{method: http.MethodDelete, path: raftPeerPath, query: query})
	return err
}

// TransferLeader transfers leadership to the server with the ID, or to the most up-to-date one if the ID is empty.
func (c *Client) TransferLeader(ctx context.Context, id, datacenter string) error {
	query := Query{Datacenter: datacenter}.values()
	if id != "" {
		query.Set("id", id)
	}
	var out api.RaftTransfer
	err := c.decode(ctx, apiCall{method: http.MethodPost, path: "/v1/operator/raft/transfer-leader", query: query}, &out)
	if err == nil && !out.Success {
		err = fmt.Errorf("the leader did not hand over; nothing has changed, try again")
	}
	return err
}

// AutopilotConfig returns the autopilot settings.
func (c *Client) AutopilotConfig(ctx context.Context, q Query) (*api.AutopilotConfig, error) {
	return get[*api.AutopilotConfig](ctx, c, autopilotPath, "", q.values())
}

// SetAutopilotConfig replaces the settings. It returns false if they have changed since cfg was read.
func (c *Client) SetAutopilotConfig(ctx context.Context, cfg *api.AutopilotConfig, datacenter string) (bool, error) {
	body, err := json.Marshal(cfg)
	if err != nil {
		return false, fmt.Errorf("encode autopilot settings: %w", err)
	}
	query := Query{Datacenter: datacenter}.values()
	query.Set("cas", strconv.FormatUint(cfg.ModifyIndex, 10))
	var written bool
	err = c.decode(ctx, apiCall{method: http.MethodPut, path: autopilotPath, query: query, body: body}, &written)
	return written, err
}

// AutopilotHealth returns the health of the servers. Unhealthy servers are not an error.
func (c *Client) AutopilotHealth(ctx context.Context, q Query) (*api.AutopilotHealth, error) {
	var out api.AutopilotHealth
	err := c.decode(ctx, apiCall{
		method: http.MethodGet, path: "/v1/operator/autopilot/health", query: q.values(), okStatus: http.StatusTooManyRequests,
	}, &out)
	return &out, err
}

// AutopilotState returns the leader's view of each server.
func (c *Client) AutopilotState(ctx context.Context, q Query) (*api.AutopilotState, error) {
	return get[*api.AutopilotState](ctx, c, "/v1/operator/autopilot/state", "", q.values())
}

// Usage returns the sizes of datacenters, by name.
func (c *Client) Usage(ctx context.Context, q Query) (*api.Usage, error) {
	return get[*api.Usage](ctx, c, "/v1/operator/usage", "", q.values())
}

// Brakes returns the services whose brake has engaged, including those that an operator has lifted.
func (c *Client) Brakes(ctx context.Context, q Query) ([]api.Brake, error) {
	return get[[]api.Brake](ctx, c, "/v1/operator/brakes", "", q.values())
}

// LiftBrake lifts a service's brake, so that answers omit its failing instances.
func (c *Client) LiftBrake(ctx context.Context, service, datacenter string) error {
	query := Query{Datacenter: datacenter}.values()
	query.Set("service", service)
	_, err := c.put(ctx, "/v1/operator/brake/lift", "", query, nil)
	return err
}

// DatacenterStates returns all datacenters as a server knows them: its own first, then by distance.
func (c *Client) DatacenterStates(ctx context.Context, q Query) ([]api.Datacenter, error) {
	return get[[]api.Datacenter](ctx, c, "/v1/operator/datacenters", "", q.values())
}

// SetDatacenterMaintenance takes the datacenter name out of failover, or puts it back. The setting applies to queries
// in datacenter; empty means the agent's own.
func (c *Client) SetDatacenterMaintenance(ctx context.Context, name string, enable bool, reason, datacenter string) error {
	query := Query{Datacenter: datacenter}.values()
	query.Set("name", name)
	query.Set("enable", strconv.FormatBool(enable))
	if reason != "" {
		query.Set("reason", reason)
	}
	_, err := c.put(ctx, "/v1/operator/datacenter/maintenance", "", query, nil)
	return err
}

// RemoveDatacenter makes the cluster forget a datacenter that has no live server.
func (c *Client) RemoveDatacenter(ctx context.Context, name, datacenter string) error {
	query := Query{Datacenter: datacenter}.values()
	query.Set("name", name)
	_, err := c.call(ctx, apiCall{method: http.MethodDelete, path: "/v1/operator/datacenter", query: query})
	return err
}

// KeyringOptions control how a keyring request is distributed.
type KeyringOptions struct {
	RelayFactor int  // 0..5; only Consul's agents use it
	LocalOnly   bool // do not ask other datacenters; only for listing
}

func (k KeyringOptions) values() url.Values {
	v := url.Values{}
	if k.RelayFactor != 0 {
		v.Set("relay-factor", strconv.Itoa(k.RelayFactor))
	}
	setFlag(v, "local-only", k.LocalOnly)
	return v
}

// GossipKeys returns the distribution of gossip keys in each pool.
func (c *Client) GossipKeys(ctx context.Context, k KeyringOptions) ([]api.Keyring, error) {
	return get[[]api.Keyring](ctx, c, keyringPath, "", k.values())
}

const keyringPath = "/v1/operator/keyring"

// InstallKey adds a key on all members.
func (c *Client) InstallKey(ctx context.Context, key string, k KeyringOptions) error {
	return c.changeKeys(ctx, http.MethodPost, key, k)
}

// UseKey makes all members encrypt with an installed key.
func (c *Client) UseKey(ctx context.Context, key string, k KeyringOptions) error {
	return c.changeKeys(ctx, http.MethodPut, key, k)
}

// RemoveKey removes a key that is not in use from all members.
func (c *Client) RemoveKey(ctx context.Context, key string, k KeyringOptions) error {
	return c.changeKeys(ctx, http.MethodDelete, key, k)
}

func (c *Client) changeKeys(ctx context.Context, method, key string, k KeyringOptions) error {
	body, err := json.Marshal(struct{ Key string }{key})
	if err != nil {
		return fmt.Errorf("encode key: %w", err)
	}
	_, err = c.call(ctx, apiCall{method: method, path: keyringPath, query: k.values(), body: body})
	return err
}
