package agent

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/zonekeys"
	"muster/consensus/rpc"
	"muster/dns/dnssec"
	"muster/dns/resolve"
)

// signingMemory remembers what was made of the keys of the DNS zones: DNS asks for it at every batch of queries.
type signingMemory struct{ last atomic.Pointer[loadedKeys] }

type loadedKeys struct {
	set     *zonekeys.Set
	signing *resolve.Signing // nil: the zones are not signed, or the keys cannot be used
}

// signing returns how DNS signs answers. It is the same as before for as long as the keys are.
func (a *Agent) signing(s *catalog.Snapshot) *resolve.Signing {
	set := s.ZoneKeySet()
	if a.replica == nil {
		set = a.view.ZoneKeys()
	}
	last := a.signed.last.Load()
	if last != nil && last.set == set {
		return last.signing
	}
	now := &loadedKeys{set: set}
	if set != nil {
		keys, err := dnssec.Load(set)
		if err != nil {
			a.logs.With("component", "dns").Error("the DNS zones are not signed, and validating resolvers reject all answers", "error", err)
		} else {
			now.signing = &resolve.Signing{Keys: keys}
			if a.replica == nil {
				now.signing.Ask = a.askSigned
			}
		}
	}
	a.signed.last.Store(now)
	return now.signing
}

// askSigned has a server answer a DNS query with signatures, because this agent has no private keys.
func (a *Agent) askSigned(ctx context.Context, query []byte) ([]byte, error) {
	return a.forwarder.Message(ctx, rpc.Message{Client: netip.IPv6Loopback(), Wire: query})
}

// zoneSigner is an agent as the one who makes keys for the DNS zones.
type zoneSigner Agent

// NewKey implements httpapi.ZoneSigner.
func (z *zoneSigner) NewKey() (zonekeys.Key, error) { return dnssec.NewKey(time.Now().UTC()) }

// Anchors implements httpapi.ZoneSigner.
func (z *zoneSigner) Anchors(set *zonekeys.Set) ([]api.DNSSECZone, error) {
	keys, err := dnssec.Load(set)
	if err != nil {
		return nil, err
	}
	cfg := z.cfg.Load().DNSConfig()
	var out []api.DNSSECZone
	for _, name := range cfg.Zones() {
		zone := api.DNSSECZone{Name: name}
		for _, a := range keys.Anchors(name) {
			zone.Anchors = append(zone.Anchors, api.DNSSECAnchor{KeyTag: a.Tag, State: string(a.State), DS: a.DS, DNSKEY: a.DNSKEY})
		}
		out = append(out, zone)
	}
	return out, nil
}

// keysBackTime is how long the leader may take to raise the level of the restored state's rules.
const keysBackTime = 30 * time.Second

// keepZoneKeys puts the keys back with which the zones were signed before a snapshot was restored: resolvers hold them as trust anchors.
// That must not depend on whether the client waits for it.
func (l *librarian) keepZoneKeys(ctx context.Context, before *zonekeys.Set) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), keysBackTime)
	defer cancel()
	for before != nil {
		index := uint64(0)
		if now := l.state.Snapshot().ZoneKeySet(); now != nil {
			index = now.ModifyIndex
		}
		// The restored state may follow older rules, until the leader has raised their level.
		res, err := l.replica.Apply(ctx, &catalog.SetZoneKeys{Keys: before, Index: index})
		if err == nil && res.OK {
			return nil
		}
		select {
		case <-ctx.Done():
			return catalog.Errorf(catalog.Unavailable, "the snapshot is restored, but the DNS zones are signed with its keys and not with those that resolvers trust: %w", errors.Join(err, ctx.Err()))
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}
