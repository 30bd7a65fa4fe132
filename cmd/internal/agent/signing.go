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
	"muster/dns"
	"muster/dns/dnssec"
)

type signingMemory struct{ last atomic.Pointer[loadedKeys] }

type loadedKeys struct {
	set     *zonekeys.Set
	signing *dns.Signing // nil: the zones are unsigned, or the keys are unusable
}

// signing returns how DNS signs answers. It returns the same pointer while the keys are unchanged.
func (a *Agent) signing(s *catalog.Snapshot) *dns.Signing {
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
			now.signing = &dns.Signing{Keys: keys}
			if a.replica == nil {
				now.signing.Ask = a.askSigned
			}
		}
	}
	a.signed.last.Store(now)
	return now.signing
}

// querySigned has a server answer a query with signatures, because a client has no private keys.
func (a *Agent) askSigned(ctx context.Context, query []byte) ([]byte, error) {
	return a.forwarder.Message(ctx, rpc.Message{Client: netip.IPv6Loopback(), Wire: query})
}

// ZoneSigner implements httpapi.ZoneSigner.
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

// keyRestoreTimeout is how long the leader may take to raise the catalog level of a restored state.
const keysBackTime = 30 * time.Second

// keepZoneKeys reinstates the zone keys from before a restore, because resolvers hold them as trust anchors. It
// continues even if the client disconnects.
func (l *librarian) keepZoneKeys(ctx context.Context, before *zonekeys.Set) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), keysBackTime)
	defer cancel()
	for before != nil {
		index := uint64(0)
		if now := l.state.Snapshot().ZoneKeySet(); now != nil {
			index = now.ModifyIndex
		}
		// This fails until the leader has raised the level of a state restored from an older release.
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
