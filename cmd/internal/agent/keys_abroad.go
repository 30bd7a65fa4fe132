package agent

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/httpapi"
	"muster/consensus/gossip"
)

// eachRemote calls ask concurrently for every remote datacenter, and returns the results ordered by datacenter name.
func eachAbroad[T any](a *Agent, ask func(dc string, keys *client.Client) T) []T {
	names := slices.Sorted(slices.Values(a.nearestDatacenters()[1:]))
	out := make([]T, len(names))
	var asked sync.WaitGroup
	for i, dc := range names {
		asked.Go(func() { out[i] = ask(dc, a.keysOf(dc)) })
	}
	asked.Wait()
	return out
}

// keyringClient returns a client for a remote datacenter's LAN keyring. Releases that ignore the header also repeat the
// change in the WAN pool, which is harmless.
func (a *Agent) keysOf(dc string) *client.Client {
	there := a.forwarder.ProxyTo(dc, func() []string { return a.remoteServers(dc) })
	c, _ := client.New(client.Config{Timeout: keyTime, Via: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(api.KeysHeader, api.KeysOfDatacenter)
		if a.access != nil { // the caller is authorized here, but has no token in that datacenter
			r.Header.Set("X-Consul-Token", a.access.secret(dc))
		}
		there.ServeHTTP(w, r)
	})}) // New only fails on a bad address, and there is none
	return c
}

// remoteRings lists the keys that the agents of remote datacenters hold.
func (a *Agent) ringsAbroad(ctx context.Context) []httpapi.KeyRing {
	return slices.Concat(eachAbroad(a, func(dc string, keys *client.Client) (out []httpapi.KeyRing) {
		rings, err := keys.GossipKeys(ctx, client.KeyringOptions{LocalOnly: true})
		if err != nil {
			return []httpapi.KeyRing{a.silentRing(dc, err)}
		}
		for _, r := range rings {
			out = append(out, httpapi.KeyRing{Datacenter: r.Datacenter, Messages: r.Messages, Keys: r.Keys, Primary: r.PrimaryKeys, Members: r.NumNodes})
		}
		return out
	})...)
}

// failedRing describes a datacenter that did not list its keys, with the error for each of its known servers.
func (a *Agent) silentRing(dc string, err error) httpapi.KeyRing {
	why := saidAbroad(err)
	if strings.Contains(why, gossip.ErrNotEncrypted.Error()) {
		why = gossip.ErrNotEncrypted.Error()
	}
	r := httpapi.KeyRing{Datacenter: dc, Messages: map[string]string{}}
	for _, m := range a.wan.Members() {
		if catalog.EqualFold(m.Datacenter, dc) && m.Status != gossip.Left {
			r.Messages[m.Name] = why
		}
	}
	if len(r.Messages) == 0 { // gossip has forgotten its servers
		r.Messages[dc] = why
	}
	r.Members = len(r.Messages)
	return r
}

// remoteMessage returns a remote server's error text without the client's prefix.
func saidAbroad(err error) string {
	if e, answered := errors.AsType[*client.Error](err); answered {
		return e.Message
	}
	return err.Error()
}

// changeRemote applies a change in all remote datacenters, and returns one message for each failure.
func (a *Agent) changeAbroad(ctx context.Context, key string, change keyChange) []string {
	said := eachAbroad(a, func(dc string, keys *client.Client) string {
		if err := change.there(keys, ctx, key, client.KeyringOptions{}); err != nil {
			return "datacenter " + dc + ": " + saidAbroad(err)
		}
		return ""
	})
	return slices.DeleteFunc(said, func(text string) bool { return text == "" })
}

// allReady returns an error unless all members of all rings have answered and are ready for the change.
func (c keyChange) allReady(rings []httpapi.KeyRing, key string) error {
	if len(rings) > 0 && rings[0].WAN { // check the WAN pool last, so that the error names the unreachable datacenter
		rings = append(rings[1:len(rings):len(rings)], rings[0])
	}
	for _, r := range rings {
		if len(r.Messages) > 0 {
			names := slices.Sorted(maps.Keys(r.Messages))
			return catalog.Errorf(catalog.Unavailable, "no key was changed: %s does not answer in full: %s: %s. "+
				"Repeat the command when it does, or remove servers that are gone for good: muster force-leave -wan -prune SERVER.DATACENTER",
				ringName(&r), strings.Join(names, ", "), r.Messages[names[0]])
		}
	}
	for _, r := range rings {
		if why := c.forbids(&r, key); why != "" {
			return catalog.Errorf(catalog.Unavailable, "no key was changed: in %s %s", ringName(&r), why)
		}
	}
	return nil
}

func ringName(r *httpapi.KeyRing) string {
	if r.WAN {
		return "the pool of all datacenters"
	}
	return "datacenter " + r.Datacenter
}
