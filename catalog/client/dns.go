package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"muster/catalog/api"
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
