package cluster

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

// Join keeps trying to join a pool until that works. It returns an error if the attempts are used up, and this agent
// has met no other.
func (n *Node) Join(ctx context.Context, pool *gossip.Pool, settings config.Pool, addresses func() []string, log *slog.Logger) error {
	err := pool.JoinForever(ctx, addresses, settings.RetryInterval, settings.RetryMax)
	if err == nil {
		return nil
	}
	switch met := n.hasMetOthers(ctx); {
	case ctx.Err() != nil:
		return nil
	case met:
		log.Warn("no address to join answers; this agent continues because it has met others", "tried", settings.Join, "error", err)
		return nil
	}
	log.Error("no other agent found, giving up", "tried", settings.Join, "error", err)
	return err
}

// Expander returns the addresses of entries of retry_join.
type Expander func(ctx context.Context, entries []string) []string

// JoinAll tries each awaited entry of retry_join until it answers, or is this agent itself.
// It returns false if ctx ends first, or if a leader has added this server.
func (n *Node) JoinAll(ctx context.Context, expand Expander, log *slog.Logger) bool {
	settings := n.Config().Gossip.LAN
	silent := n.awaitedAmong(ctx, settings.Join, expand, log)

	for try := 1; !n.IsServed(); try++ {
		silent = slices.DeleteFunc(silent, func(entry string) bool {
			_, err := n.LAN.Join(ctx, expand(ctx, []string{entry}))
			if err == nil || errors.Is(err, gossip.ErrOnlySelf) {
				return true
			}

			if try == 2 && ctx.Err() == nil { // agents that start together miss each other at first
				log.Warn("this -dev server has no cluster until a join address answers", "address", config.RedactJoin(entry), "error", err,
					"remedy", "start that agent, or remove its address. On different hosts, -dev servers need -bind")
			}
			return false
		})

		if len(silent) == 0 {
			return true
		}
		if wait.Sleep(ctx, settings.RetryInterval) != nil {
			break
		}
	}

	return false
}

// singleTryTimeout is how long a -dev server tries the addresses for which it does not wait.
const singleTryTimeout = time.Second

// awaitedAmong returns the entries for which a -dev server waits, and tries the others once.
//
// A list that names this host is shared by all servers, so each of them may lead. But -dev listens on loopback unless it
// has -bind. It would wait for ever for its own host's address, and for hosts that cannot reach it.
func (n *Node) awaitedAmong(ctx context.Context, entries []string, expand Expander, log *slog.Logger) (awaited []string) {
	if !n.LAN.NamesOwnHost(ctx, expand(ctx, entries)) {
		return slices.Clone(entries)
	}

	var others []string
	for _, entry := range entries {
		addrs := expand(ctx, []string{entry})
		if n.LAN.MayHavePeerAt(ctx, addrs) {
			awaited = append(awaited, entry)
		} else {
			others = append(others, addrs...)
		}
	}
	if len(others) == 0 {
		return awaited
	}

	ctx, cancel := context.WithTimeout(ctx, singleTryTimeout)
	defer cancel()
	if _, err := n.LAN.Join(ctx, others); err != nil && !errors.Is(err, gossip.ErrOnlySelf) {
		log.Warn("this -dev server does not wait for some join addresses", "addresses", others, "error", err,
			"remedy", "on different hosts, -dev servers need -bind to form one cluster")
	}
	return awaited
}

// hasMetOthers reports whether this agent has met another one since its start, by gossip or by following a raft leader.
// For a leader, members from an earlier run count too, because the last server of a cluster works without them.
// It waits until members remembered from an earlier run have answered or failed.
func (n *Node) hasMetOthers(ctx context.Context) bool {
	for {
		changed := n.LAN.Changed()
		met, waiting := n.LAN.Met()
		if n.WAN != nil && !met {
			met, _ = n.WAN.Met()
		}
		if met || n.Config().Server && !n.IsLeader() && n.IsServed() {
			return true
		}
		if n.IsLeader() && len(n.LAN.MembersAndPruned()) > 1 {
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

// JoinsBeforeBootstrap reports whether a server with bootstrap set first tries its join addresses. If it finds a
// cluster, it joins that one: its configuration was copied, or it has lost its disk.
func JoinsBeforeBootstrap(cfg *config.Config) bool {
	return cfg.Bootstrap && len(cfg.Gossip.LAN.Join) > 0
}

// BootstrapExpect returns how many servers must meet to bootstrap a cluster, or 0 if this agent has no such number.
func BootstrapExpect(cfg *config.Config) int {
	if JoinsBeforeBootstrap(cfg) && !cfg.DevMode {
		return 1
	}
	return cfg.BootstrapExpect
}

// LeaveGossip leaves both pools concurrently. WAN gossip is slow and would use up the time that a signal allows for
// both.
func (n *Node) LeaveGossip(ctx context.Context, log *slog.Logger) error {
	var wan sync.WaitGroup
	if n.WAN != nil {
		wan.Go(func() {
			if err := n.WAN.Leave(ctx); err != nil {
				log.Warn("could not tell other datacenters that this server leaves", "error", err)
			}
		})
	}
	defer wan.Wait()
	return n.LAN.Leave(ctx)
}

// WarnOfPlainGossip warns while gossip encryption is being rolled out, and names the next step.
func (n *Node) WarnOfPlainGossip(log *slog.Logger) {
	const line = "gossip is not fully encrypted"
	switch n.LAN.Encryption() {
	case gossip.EncryptionAccepted:
		log.Warn(line, "reason", "this agent sends and accepts plain text", "next", "when `muster keyring -list` shows the key on all agents, set encrypt_verify_outgoing to true and restart")
	case gossip.EncryptionSent:
		log.Warn(line, "reason", "this agent accepts plain text", "next", "when all agents have encrypt_verify_outgoing: true, set encrypt_verify_incoming to true and restart")
	}
}
