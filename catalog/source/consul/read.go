package consul

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"muster/catalog/client"
	"muster/catalog/pkg/wait"
)

// Read returns the whole catalog from an agent of either side.
func Read(ctx context.Context, api *client.Client) ([]Host, error) {
	body, _, err := api.Blocking(ctx, client.Read{Path: nodesRoute, Whole: true}, 0)
	if err != nil {
		return nil, err
	}
	return newReader().read(body)
}

// ReadKeys returns the keys under prefix from an agent of either side. Each is rendered as text that differs whenever
// value or flags differ.
func ReadKeys(ctx context.Context, api *client.Client, prefix string) (map[string]string, error) {
	keys, _, err := readKeys(ctx, api, prefix, 0)
	if err != nil {
		return nil, err
	}
	out := make(map[string]string, len(keys))
	for key, v := range keys {
		out[key] = fmt.Sprintf("%.60q", v.Value)
		if len(v.Value) > 60 {
			out[key] += fmt.Sprintf("… (%d bytes, SHA-256 %.8x)", len(v.Value), sha256.Sum256(v.Value))
		}
		if v.Flags != 0 {
			out[key] += fmt.Sprintf(" flags %d", v.Flags)
		}
	}
	return out, nil
}

// reappearWindow is how long RemoveCopies watches for copies to reappear.
const reappearWindow = 3 * time.Second

// ErrReturned is returned by RemoveCopies if the copies are recreated.
var ErrReturned = errors.New("the copies come back, because muster's servers still create them. Remove consul.address from their configuration, reload them, and try again")

// RemoveCopies removes all copied nodes from an agent's catalog, and returns their names. It relies only on their
// marks.
func RemoveCopies(ctx context.Context, api *client.Client, datacenter string) (names []string, err error) {
	hosts, err := Read(ctx, api)
	if err != nil {
		return nil, err
	}
	for _, h := range hosts {
		if h.Node.Copied() {
			names = append(names, h.Node.Name)
		}
	}
	err = summarize(parallel(len(names), func(i int) error {
		return api.Submit(ctx, "/v1/catalog/deregister", wireDeregister{Datacenter: datacenter, Node: names[i]})
	}))
	if err != nil || len(names) == 0 {
		return names, err
	}
	for end := time.Now().Add(reappearWindow); time.Now().Before(end); {
		if hosts, err = Read(ctx, api); err != nil {
			return names, err
		}
		for _, h := range hosts {
			if h.Node.Copied() {
				return names, fmt.Errorf("%s: %w", h.Node.Name, ErrReturned)
			}
		}
		if err := wait.Sleep(ctx, reappearWindow/10); err != nil {
			return names, err
		}
	}
	return names, ctx.Err()
}
