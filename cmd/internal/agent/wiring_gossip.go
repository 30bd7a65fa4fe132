package agent

import (
	"context"
	"net/netip"

	"muster/catalog"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

// buildGossip builds the LAN pool and, on servers, the WAN pool.
func (a *Agent) buildGossip(cfg *config.Config) error {
	lan, err := gossip.New(a.poolConfig(cfg, false))
	if err != nil {
		return portHint(err, cfg.Ports)
	}
	a.lan = lan
	a.closers.add("gossip", lan.Close)
	if _, on := cfg.SerfWANListen(); on {
		if a.wan, err = gossip.New(a.poolConfig(cfg, true)); err != nil {
			return portHint(err, cfg.Ports)
		}
		a.closers.add("wan gossip", a.wan.Close)
	}
	a.tellEncryption()
	if cfg.Server {
		a.closers.add("leadership", a.handOver)
	}
	return nil
}

// warnPartialEncryption warns while gossip encryption is being rolled out, and names the next step.
func (a *Agent) tellEncryption() {
	const line = "gossip is not fully encrypted"
	switch a.lan.Encryption() {
	case gossip.EncryptionAccepted:
		a.logs.Warn(line, "reason", "this agent sends and accepts plain text", "next", "when `muster keyring -list` shows the key on all agents, set encrypt_verify_outgoing to true and restart")
	case gossip.EncryptionSent:
		a.logs.Warn(line, "reason", "this agent accepts plain text", "next", "when all agents have encrypt_verify_outgoing: true, set encrypt_verify_incoming to true and restart")
	}
}

func (a *Agent) poolConfig(cfg *config.Config, wan bool) gossip.Config {
	c := gossip.Config{
		WAN: wan, Name: cfg.NodeName, ID: a.id, Datacenter: cfg.Datacenter, Server: cfg.Server,
		RPCPort: a.raftAddr.Port(), Build: a.opts.Version, Level: catalog.Level, Expect: founders(cfg), Tags: a.tags(false),
		Bind: cfg.SerfLANListen(), Advertise: netip.AddrPortFrom(cfg.AdvertiseAddr, 0),
		Dev: cfg.DevMode, Dir: under(cfg.DataDir, "gossip"),
		KeepKeys: !cfg.Gossip.DisableKeyringFile, RejoinAfterLeave: cfg.Gossip.RejoinAfterLeave,
		NoCoordinates: cfg.Gossip.DisableCoordinates,
		Logger:        a.logs.With("component", "gossip"), Metrics: a.metrics.Gossip.LAN,
	}
	if cfg.Gossip.Key != nil {
		c.Keys = [][]byte{[]byte(cfg.Gossip.Key)}
	}
	c.AcceptPlain, c.SendPlain = !cfg.Gossip.VerifyIncoming, !cfg.Gossip.VerifyOutgoing
	if a.replica != nil && !wan {
		c.Contact = func() gossip.Contact {
			leads, heard := a.replica.Heard()
			return gossip.Contact{Leads: leads, Heard: heard}
		}
	}
	pool := cfg.Gossip.LAN
	if wan {
		pool = cfg.Gossip.WAN
		c.Bind, _ = cfg.SerfWANListen()
		if cfg.AdvertiseAddrWAN.IsValid() {
			c.Advertise = netip.AddrPortFrom(cfg.AdvertiseAddrWAN, 0)
		}
		c.Dir, c.Metrics, c.Logger = under(cfg.DataDir, "gossip-wan"), a.metrics.Gossip.WAN, a.logs.With("component", "gossip-wan")
	}
	c.ReconnectTimeout, c.Timing = pool.ReconnectTimeout, pool.Timing
	if a.opts.network.gossip != nil {
		c.Transport = a.opts.network.gossip(c.Bind, c.Logger)
	}
	return c
}

// startGossip starts the pools and joins the configured addresses in the background.
func (a *Agent) startGossip() error {
	cfg := a.config()
	for _, p := range []struct {
		pool *gossip.Pool
		config.Pool
	}{{a.lan, cfg.Gossip.LAN}, {a.wan, cfg.Gossip.WAN}} {
		if p.pool == nil {
			continue
		}
		if err := p.pool.Start(); err != nil {
			return err
		}
		if len(p.Join) == 0 {
			continue
		}
		a.background("join", func(ctx context.Context) {
			err := p.pool.JoinForever(ctx, func() []string { return a.discovery.addresses(ctx, p.Join) }, p.RetryInterval, p.RetryMax)
			if err == nil {
				return
			}
			met := a.hasMet(ctx)
			switch {
			case ctx.Err() != nil:
			case met:
				a.logs.Warn("no address to join answers; this agent continues because others have found it", "tried", p.Join, "error", err)
			default:
				a.logs.Error("no other agent found, giving up", "tried", p.Join, "error", err)
				a.fail(err)
			}
		})
	}
	if a.wan != nil {
		a.background("wan flood", a.meetAbroad)
	}
	return nil
}

// HasMetOthers reports whether this agent has met another one since its start, by gossip or by following a raft leader.
// It waits until members remembered from an earlier run have answered or failed.
func (a *Agent) hasMet(ctx context.Context) bool {
	for {
		changed := a.lan.Changed()
		met, waiting := a.lan.Met()
		if a.wan != nil && !met {
			met, _ = a.wan.Met()
		}
		if met || a.replica != nil && !a.isLeader() && a.replica.Leader() != "" {
			return true
		}
		if !waiting {
			return false
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
