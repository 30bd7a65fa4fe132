package apibackend

import (
	"context"
	"errors"
	"io"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/archive"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/zonekeys"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/dns/dnssec"
)

// SpoolDir, in the data directory, holds snapshots while they are uploaded.
const SpoolDir = "spool"

// Snapshotter implements httpapi.Snapshotter. Only servers call it.
type Snapshotter struct {
	Version string
	Node    *cluster.Node
	Replica *consensus.Replica
}

// About implements httpapi.Snapshotter.
func (s *Snapshotter) About() archive.About {
	cfg := s.Node.Config()
	return archive.About{Term: s.Replica.Term(), Datacenter: cfg.Datacenter, Node: cfg.NodeName, Build: s.Version}
}

// Restore implements httpapi.Snapshotter.
func (s *Snapshotter) Restore(ctx context.Context, state io.Reader) error {
	keys := s.Node.State.Snapshot().ZoneKeySet()
	if err := s.Replica.Restore(ctx, state); err != nil {
		return err
	}
	return s.keepZoneKeys(ctx, keys)
}

// Spool implements httpapi.Snapshotter.
func (s *Snapshotter) Spool() string { return datadir.Path(s.Node.Config().DataDir, SpoolDir) }

// keyRestoreTimeout is how long the leader may take to commit the zone keys after a restore.
const keyRestoreTimeout = 30 * time.Second

// keepZoneKeys reinstates the zone keys from before a restore, because resolvers hold them as trust anchors. It
// continues even if the client disconnects.
func (s *Snapshotter) keepZoneKeys(ctx context.Context, before *zonekeys.Set) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), keyRestoreTimeout)
	defer cancel()
	for before != nil {
		index := uint64(0)
		if now := s.Node.State.Snapshot().ZoneKeySet(); now != nil {
			index = now.ModifyIndex
		}
		res, err := s.Replica.Apply(ctx, &command.SetZoneKeys{Keys: before, Index: index})
		if err == nil && res.OK {
			return nil
		}
		if wait.Sleep(ctx, 100*time.Millisecond) != nil {
			return catalog.Errorf(catalog.Unavailable, "the snapshot is restored, but the DNS zones are signed with its keys and not with those that resolvers trust: %w", errors.Join(err, ctx.Err()))
		}
	}
	return nil
}

// ZoneSigner implements httpapi.ZoneSigner.
type ZoneSigner struct{ Config func() *config.Config }

// NewKey implements httpapi.ZoneSigner.
func (z *ZoneSigner) NewKey() (zonekeys.Key, error) { return dnssec.NewKey(time.Now().UTC()) }

// NonSigners implements httpapi.ZoneSigner.
func (z *ZoneSigner) NonSigners() (addresses []string) {
	transfer := &z.Config().DNS.Transfer
	for _, s := range transfer.SecondaryAddrs() {
		if !transfer.IsSigner(s.Addr()) {
			addresses = append(addresses, s.String())
		}
	}
	return addresses
}

// Anchors implements httpapi.ZoneSigner.
func (z *ZoneSigner) Anchors(set *zonekeys.Set) ([]api.DNSSECZone, error) {
	keys, err := dnssec.Load(set)
	if err != nil {
		return nil, err
	}
	cfg := z.Config().DNSConfig()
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
