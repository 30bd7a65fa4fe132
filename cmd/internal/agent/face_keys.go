package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/httpapi"
	"muster/consensus/gossip"
)

// keyTimeout limits how long members may take to answer a keyring request.
const keyTime = 10 * time.Second

// Keys implements httpapi.Operator. It queries all pools concurrently, because one silent pool uses up the timeout.
func (o *operator) Keys(ctx context.Context, localOnly bool) ([]httpapi.KeyRing, error) {
	a := (*Agent)(o)
	ctx, cancel := context.WithTimeout(ctx, keyTime)
	defer cancel()
	pools := a.pools(localOnly)
	out, errs := make([]httpapi.KeyRing, len(pools)), make([]error, len(pools))
	var abroad []httpapi.KeyRing
	var asked sync.WaitGroup
	for i, pool := range pools {
		asked.Go(func() { out[i], errs[i] = a.ring(ctx, pool) })
	}
	if !localOnly {
		asked.Go(func() { abroad = a.ringsAbroad(ctx) })
	}
	asked.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, keyError(err)
		}
	}
	return append(out, abroad...), nil
}

// ring lists the keys that the members of a pool hold.
func (a *Agent) ring(ctx context.Context, pool *gossip.Pool) (httpapi.KeyRing, error) {
	r, err := pool.ListKeys(ctx)
	if r.Members == 0 && err != nil {
		return httpapi.KeyRing{}, err
	}
	return httpapi.KeyRing{
		WAN: pool == a.wan, Datacenter: a.config().Datacenter,
		Messages: r.Errors, Keys: r.Keys, Primary: r.Primary, Members: r.Members,
	}, nil
}

func (a *Agent) pools(localOnly bool) []*gossip.Pool {
	if localOnly || a.wan == nil {
		return []*gossip.Pool{a.lan}
	}
	return []*gossip.Pool{a.wan, a.lan}
}

// keyChange is a keyring operation, for a local pool and for a remote datacenter.
type keyChange struct {
	here  func(*gossip.Pool, context.Context, []byte) (gossip.KeyReport, error)
	there func(*client.Client, context.Context, string, client.KeyringOptions) error
	// blocker returns why a pool is not ready for the change, or "" if it is. It is nil if members may safely miss the
	// change.
	forbids func(r *httpapi.KeyRing, key string) string
}

// InstallKey implements httpapi.Operator.
func (o *operator) InstallKey(ctx context.Context, key string, localOnly bool) error {
	return o.change(ctx, key, localOnly, keyChange{(*gossip.Pool).InstallKey, (*client.Client).InstallKey, nil})
}

// UseKey implements httpapi.Operator.
func (o *operator) UseKey(ctx context.Context, key string, localOnly bool) error {
	return o.change(ctx, key, localOnly, keyChange{(*gossip.Pool).UseKey, (*client.Client).UseKey, func(r *httpapi.KeyRing, key string) string {
		if n := r.Keys[key]; n < r.Members {
			return fmt.Sprintf("%d of %d members have the key: install it first", n, r.Members)
		}
		return ""
	}})
}

// RemoveKey implements httpapi.Operator.
func (o *operator) RemoveKey(ctx context.Context, key string, localOnly bool) error {
	return o.change(ctx, key, localOnly, keyChange{(*gossip.Pool).RemoveKey, (*client.Client).RemoveKey, func(r *httpapi.KeyRing, key string) string {
		if n := r.Primary[key]; n > 0 {
			return fmt.Sprintf("%d of %d members encrypt with the key: use another first", n, r.Members)
		}
		return ""
	}})
}

// change applies a keyring operation to all datacenters, or with localOnly to the LAN pool. Across datacenters, nothing
// changes unless all pools are ready.
func (o *operator) change(ctx context.Context, key string, localOnly bool, c keyChange) error {
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return catalog.Errorf(catalog.Invalid, "Key: not base64")
	}
	a := (*Agent)(o)
	switch a.lan.Encryption() {
	case gossip.EncryptionRequired:
	case gossip.EncryptionOff:
		return keyError(gossip.ErrNotEncrypted)
	default:
		return keyError(gossip.ErrPlainAccepted)
	}
	if !localOnly && c.forbids != nil {
		rings, err := o.Keys(ctx, false)
		if err != nil {
			return err
		}
		if err := c.allReady(rings, key); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, keyTime)
	defer cancel()
	pools := a.pools(localOnly)
	errs := make([]error, len(pools))
	var failed []string
	var asked sync.WaitGroup
	for i, pool := range pools {
		asked.Go(func() { _, errs[i] = c.here(pool, ctx, raw) })
	}
	if !localOnly {
		asked.Go(func() { failed = a.changeAbroad(ctx, key, c) })
	}
	asked.Wait()
	for _, err := range errs {
		if err != nil {
			failed = append(failed, err.Error())
		}
	}
	if len(failed) > 0 {
		return catalog.Errorf(catalog.Unavailable, "some have not changed their keys: %s. Repeat the command when they answer", strings.Join(failed, "; "))
	}
	return nil
}

// keyError adds an error code to a keyring error.
func keyError(err error) error {
	switch {
	case errors.Is(err, gossip.ErrNotEncrypted):
		return catalog.Errorf(catalog.Invalid, "%w: this agent has no key (encrypt)", err)
	case errors.Is(err, gossip.ErrPlainAccepted):
		return catalog.Errorf(catalog.Conflict, "%w", err)
	}
	return catalog.Errorf(catalog.Unavailable, "keyring: %w", err)
}
