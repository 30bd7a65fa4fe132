package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"muster/catalog/api"
	"muster/catalog/zonekeys"
)

// DNSKeys returns the keys for dynamic updates and zone transfers, without their secrets.
func (c *Client) DNSKeys(ctx context.Context, q Query) ([]api.DNSKey, error) {
	return get[[]api.DNSKey](ctx, c, "/v1/dns/keys", "", q.values())
}

// SetDNSKey creates a key, or with update changes one. A new key's secret is returned only this once.
func (c *Client) SetDNSKey(ctx context.Context, key api.DNSKey, update bool, datacenter string) (out api.DNSKey, err error) {
	body, err := json.Marshal(key)
	if err != nil {
		return out, fmt.Errorf("encode key: %w", err)
	}
	query := Query{Datacenter: datacenter}.values()
	if update {
		query.Set("update", "true")
	}
	err = c.decode(ctx, apiCall{method: http.MethodPut, path: "/v1/dns/key/", name: key.Name, query: query, body: body}, &out)
	return out, err
}

// DeleteDNSKey deletes a key and returns how many of its records remain.
func (c *Client) DeleteDNSKey(ctx context.Context, name, datacenter string) (int, error) {
	var left struct{ Records int }
	err := c.decode(ctx, apiCall{method: http.MethodDelete, path: "/v1/dns/key/", name: name, query: Query{Datacenter: datacenter}.values()}, &left)
	return left.Records, err
}

// DNSRecords selects dynamic records. An empty field matches all.
type DNSRecords struct {
	Key  string // the key that wrote them
	Name string // relative to the domain; a leading "*." also matches the names below
	Type string
}

// DNSRecords returns the selected dynamic records.
func (c *Client) DNSRecords(ctx context.Context, which DNSRecords, q Query) ([]api.DNSRecord, error) {
	return get[[]api.DNSRecord](ctx, c, "/v1/dns/records", "", which.values(q))
}

// DeleteDNSRecords deletes the selected records and returns their number.
func (c *Client) DeleteDNSRecords(ctx context.Context, which DNSRecords, datacenter string) (int, error) {
	var gone struct{ Records int }
	err := c.decode(ctx, apiCall{method: http.MethodDelete, path: "/v1/dns/records", query: which.values(Query{Datacenter: datacenter})}, &gone)
	return gone.Records, err
}

// values returns the parameters of q with the selection added.
func (w DNSRecords) values(q Query) url.Values {
	v := q.values()
	for param, value := range map[string]string{"key": w.Key, "name": w.Name, "type": w.Type} {
		if value != "" {
			v.Set(param, value)
		}
	}
	return v
}

const (
	dnssecPath     = "/v1/operator/dnssec"
	dnssecKeysPath = dnssecPath + "/keys"
)

// DNSSEC returns how the DNS zones are signed.
func (c *Client) DNSSEC(ctx context.Context, q Query) (*api.DNSSEC, error) {
	return get[*api.DNSSEC](ctx, c, dnssecPath, "", q.values())
}

// EnableDNSSEC signs the zones with a new key. A hold-down time of 0 means the default. The servers refuse if a listed
// secondary would get no more copies.
func (c *Client) EnableDNSSEC(ctx context.Context, holdDown time.Duration, datacenter string) error {
	return c.enableDNSSEC(ctx, holdDown, Query{Datacenter: datacenter}.values())
}

// ForceEnableDNSSEC is like [Client.EnableDNSSEC], but cuts such secondaries off.
func (c *Client) ForceEnableDNSSEC(ctx context.Context, holdDown time.Duration, datacenter string) error {
	return c.enableDNSSEC(ctx, holdDown, forced(datacenter))
}

func (c *Client) enableDNSSEC(ctx context.Context, holdDown time.Duration, query url.Values) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "enable", "HoldDown": holdDown.String()}, query)
}

// forced returns the query of a forced change.
func forced(datacenter string) url.Values {
	query := Query{Datacenter: datacenter}.values()
	query.Set("force", "")
	return query
}

// RollDNSSEC starts a key rollover. With timed, the old key is retired automatically; otherwise after
// [Client.ConfirmDNSSEC].
func (c *Client) RollDNSSEC(ctx context.Context, timed bool, datacenter string) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "roll", "Timed": timed}, Query{Datacenter: datacenter}.values())
}

// ConfirmDNSSEC confirms that all resolvers have the new key as a trust anchor.
func (c *Client) ConfirmDNSSEC(ctx context.Context, datacenter string) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "confirm"}, Query{Datacenter: datacenter}.values())
}

// DisableDNSSEC stops signing and deletes the keys. Resolvers that still have a trust anchor reject all answers.
func (c *Client) DisableDNSSEC(ctx context.Context, datacenter string) error {
	return c.changeDNSSEC(ctx, map[string]any{"Action": "disable"}, Query{Datacenter: datacenter}.values())
}

func (c *Client) changeDNSSEC(ctx context.Context, change map[string]any, query url.Values) error {
	body, err := json.Marshal(change)
	if err != nil {
		return fmt.Errorf("encode the change: %w", err)
	}
	_, err = c.put(ctx, dnssecPath, "", query, body)
	return err
}

// ExportZoneKeys returns the keys of the DNS zones with their private parts.
func (c *Client) ExportZoneKeys(ctx context.Context, q Query) (*zonekeys.Set, error) {
	return get[*zonekeys.Set](ctx, c, dnssecKeysPath, "", q.values())
}

// ImportZoneKeys replaces the keys of the DNS zones. keys is the result of ExportZoneKeys as JSON. If the zones
// are not signed yet, the servers refuse as they do for [Client.EnableDNSSEC].
func (c *Client) ImportZoneKeys(ctx context.Context, keys []byte, datacenter string) error {
	_, err := c.call(ctx, apiCall{method: http.MethodPut, path: dnssecKeysPath, query: Query{Datacenter: datacenter}.values(), body: keys})
	return err
}

// ForceImportZoneKeys is like [Client.ImportZoneKeys], but cuts off secondaries that do not sign.
func (c *Client) ForceImportZoneKeys(ctx context.Context, keys []byte, datacenter string) error {
	_, err := c.call(ctx, apiCall{method: http.MethodPut, path: dnssecKeysPath, query: forced(datacenter), body: keys})
	return err
}

// Explain returns what the agent's DNS server answers to a question, and why. An empty type means A.
func (c *Client) Explain(ctx context.Context, name, qtype string, tcp bool) (*api.Explanation, error) {
	query := url.Values{"name": {name}}
	if qtype != "" {
		query.Set("type", qtype)
	}
	if tcp {
		query.Set("tcp", "")
	}
	return get[*api.Explanation](ctx, c, "/v1/dns/explain", "", query)
}

// DNSExceptions returns where the agent's DNS answers do not follow from the statuses in its catalog. The status is 404
// if its DNS is off.
func (c *Client) DNSExceptions(ctx context.Context) (*api.DNSExceptions, error) {
	return get[*api.DNSExceptions](ctx, c, "/v1/dns/exceptions", "", nil)
}

// FlushDNS makes the agent forget its recursors' answers for a name and all names below it, or for all names if name is
// empty. It returns the number of answers removed.
func (c *Client) FlushDNS(ctx context.Context, name string) (int, error) {
	query := url.Values{}
	if name != "" {
		query.Set("name", name)
	}
	var result api.DNSFlush
	err := c.decode(ctx, apiCall{method: http.MethodPut, path: "/v1/dns/flush", query: query}, &result)
	return result.Flushed, err
}
