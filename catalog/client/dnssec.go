package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"muster/catalog/api"
	"muster/catalog/zonekeys"
)

const (
	dnssecPath     = "/v1/operator/dnssec"
	dnssecKeysPath = dnssecPath + "/keys"
)

// DNSSEC returns how the DNS zones are signed.
func (c *Client) DNSSEC(ctx context.Context, q Query) (*api.DNSSEC, error) {
	return get[*api.DNSSEC](ctx, c, dnssecPath, "", q.values())
}

// EnableDNSSEC signs the zones with a new key. A hold-down time of 0 means the default.
func (c *Client) EnableDNSSEC(ctx context.Context, holdDown time.Duration, datacenter string) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "enable", "HoldDown": holdDown.String()}, datacenter)
}

// RollDNSSEC starts a key rollover. With timed, the old key is retired automatically; otherwise after
// [Client.ConfirmDNSSEC].
func (c *Client) RollDNSSEC(ctx context.Context, timed bool, datacenter string) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "roll", "Timed": timed}, datacenter)
}

// ConfirmDNSSEC confirms that all resolvers have the new key as a trust anchor.
func (c *Client) ConfirmDNSSEC(ctx context.Context, datacenter string) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "confirm"}, datacenter)
}

// DisableDNSSEC stops signing and deletes the keys. Resolvers that still have a trust anchor reject all answers.
func (c *Client) DisableDNSSEC(ctx context.Context, datacenter string) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "disable"}, datacenter)
}

func (c *Client) changeDNSSEC(ctx context.Context, change map[string]any, datacenter string) error {
	body, err := json.Marshal(change)
	if err != nil {
		return fmt.Errorf("encode the change: %w", err)
	}
	_, err = c.put(ctx, dnssecPath, "", Query{Datacenter: datacenter}.values(), body)
	return err
}

// ExportZoneKeys returns the keys of the DNS zones with their private parts.
func (c *Client) ExportZoneKeys(ctx context.Context, q Query) (*zonekeys.Set, error) {
	return get[*zonekeys.Set](ctx, c, dnssecKeysPath, "", q.values())
}

// ImportZoneKeys replaces the keys of the DNS zones. keys is the result of ExportZoneKeys as JSON.
func (c *Client) ImportZoneKeys(ctx context.Context, keys []byte, datacenter string) error {
	_, err := c.call(ctx, apiCall{method: http.MethodPut, path: dnssecKeysPath, query: Query{Datacenter: datacenter}.values(), body: keys})
	return err
}
