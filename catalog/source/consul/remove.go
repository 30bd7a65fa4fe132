package consul

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/parallel"
	"muster/catalog/pkg/wait"
)

// reappearWindow is how long RemoveCopies watches for copies to reappear.
const reappearWindow = 3 * time.Second

// ErrReturned is returned by RemoveCopies if the copies are recreated.
var ErrReturned = errors.New("the copies come back, because muster's servers still create them. Remove consul.address from their configuration, reload them, and try again")

func copiedBy(n *catalog.Node, origin string) bool {
	return n.Copied() && (origin == "" || n.Meta[catalog.MetaCopy] == origin)
}

// RemoveCopies removes copied nodes from an agent's catalog, and returns their names. It relies only on their marks. If
// origin is not empty, it removes only those with that [catalog.MetaCopy] value.
func RemoveCopies(ctx context.Context, api *client.Client, datacenter, origin string) (names []string, err error) {
	hosts, err := Read(ctx, api)
	if err != nil {
		return nil, err
	}
	if len(hosts) == 0 { // a catalog always has its servers, and a caller without a token is not told of filters
		return nil, fmt.Errorf("ACLs hide all nodes at %s: use a token that may write them", api.Addr())
	}
	for _, h := range hosts {
		if copiedBy(h.Node, origin) {
			names = append(names, h.Node.Name)
		}
	}
	err = summarize(parallel.Map(len(names), writers, func(i int) error {
		return api.Submit(ctx, "/v1/catalog/deregister", wireDeregister{Datacenter: datacenter, Node: names[i]})
	}))
	if err == nil {
		err = removeWitnesses(ctx, api, origin)
	}
	if err != nil || len(names) == 0 {
		return names, err
	}
	for end := time.Now().Add(reappearWindow); time.Now().Before(end); {
		if hosts, err = Read(ctx, api); err != nil {
			return names, err
		}
		for _, h := range hosts {
			if copiedBy(h.Node, origin) {
				return names, fmt.Errorf("%s: %w", h.Node.Name, ErrReturned)
			}
		}
		if err := wait.Sleep(ctx, reappearWindow/10); err != nil {
			return names, err
		}
	}
	return names, ctx.Err()
}
