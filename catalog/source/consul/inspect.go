package consul

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
)

// Difference is something that clients see differently on the two sides. A side that lacks it has "-".
type Difference struct{ What, Consul, Muster string }

// CompareServices returns the differences in services, wherever they were registered.
func CompareServices(consul, muster []Host) []Difference {
	return Compare("service ", describeEndpoints(consul), describeEndpoints(muster))
}

// describeEndpoints returns the health and tags of each endpoint.
func describeEndpoints(side []Host) map[string]string {
	out := map[string]string{}
	for n := range side {
		h := &side[n]
		for _, i := range h.Instances {
			if catalog.EqualFold(i.Name, catalog.ServersService) {
				continue
			}
			e := h.endpoint(i)
			tags := slices.Sorted(slices.Values(i.Tags))
			at := fmt.Sprintf("%s %s:%d", e.service, e.address, e.port)
			out[at] = joinedOnce(out[at], strings.TrimSpace(string(h.health(i))+" "+strings.Join(tags, ",")))
		}
	}
	return out
}

func joinedOnce(have, more string) string {
	if have == "" || have == more {
		return more
	}
	return have + " and " + more
}

// Compare returns the entries whose values differ, sorted by name.
func Compare(what string, consul, muster map[string]string) []Difference {
	var out []Difference
	names := maps.Clone(consul)
	maps.Copy(names, muster)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if c, m := consul[name], muster[name]; c != m {
			out = append(out, Difference{what + name, cmp.Or(c, "-"), cmp.Or(m, "-")})
		}
	}
	return out
}

// Names returns the DNS names, without the domain, of all services and of Consul's nodes. It omits muster's nodes,
// which have other names in Consul.
func Names(consul, muster []Host) []string {
	names := map[string]bool{}
	for _, h := range consul {
		if !h.copied(nil) && catalog.ValidNodeName(h.Node.Name) == nil {
			names[h.Node.Name+".node."] = true
		}
	}
	for _, h := range slices.Concat(consul, muster) {
		for _, i := range h.Instances {
			if !catalog.EqualFold(i.Name, catalog.ServersService) && catalog.ValidServiceName(i.Name) == nil {
				names[catalog.Fold(i.Name)+".service."] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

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
