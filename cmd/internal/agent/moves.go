package agent

import (
	"context"
	"log/slog"
	"net/netip"

	"muster/cmd/internal/agent/internal/address"
	"muster/cmd/internal/config"
)

// Move is what the successor of an agent starts with.
type Move struct {
	Config     config.Config
	FormerAddr netip.Addr // see [Options.FormerAddr]
	Cloned     error      // see [Options.Cloned]
}

// Moves delivers a move when the host has got or replaced this agent's address, or the agent has enrolled again or found
// that it is a copy. The caller then closes the agent, and starts another.
func (a *Agent) Moves() <-chan Move { return a.moves }

// restart asks the caller of [Agent.Moves] to replace this agent.
func (a *Agent) restart(next config.Config) {
	move := Move{Config: next, FormerAddr: a.config().AdvertiseAddr}

	// An agent that waits has not seen its host lose the address. It may be a copy, whose original still runs there.
	if a.config().Waits() {
		move.FormerAddr = a.opts.FormerAddr
	}

	a.requestMove(move)
}

func (a *Agent) requestMove(move Move) {
	select {
	case a.moves <- move:
	default: // it has been asked already
	}
}

// buildAddressWatch builds what follows the host's addresses, if the agent can move.
func (a *Agent) buildAddressWatch(cfg *config.Config) {
	if a.opts.Host == nil || cfg.AddrChoice == nil {
		return
	}
	a.addresses = &address.Watcher{
		Running: cfg,
		Host:    a.opts.Host,
		Load:    a.loadForRestart,
		Agent:   address.Node{Cluster: a.node, Store: a.store, Logger: a.logs.Logger},
		Beat:    a.beat,
		Logger:  a.logs.With("component", "address"),

		OnlyServer: a.isOnlyServer,
	}
}

// isOnlyServer reports whether this agent can write to the catalog without a network.
func (a *Agent) isOnlyServer() bool { return a.config().Server && a.node.IsLastVoter() }

// syncsRegistrations reports whether this agent writes its services to the catalog. An only server does so even while it
// waits, under its last address. If that is not known, it would write 127.0.0.1, which its clients must never get.
func (a *Agent) syncsRegistrations() bool {
	return a.isMember() || (a.isOnlyServer() && !a.config().AdvertiseAddr.IsLoopback())
}

// loadForRestart reads the configuration for this agent's successor. A mistake in the files must not keep it from its new
// address, so a strict agent keeps those in use.
func (a *Agent) loadForRestart() (config.Config, error) {
	origin := a.config().Origin
	next, err := config.Resume(a.opts.LoadConfig, origin.Files.Again())
	if err != nil && len(origin.Mistakes) == 0 {
		return a.opts.LoadConfig(origin.Files)
	}
	return next, err
}

// watchAddress follows the host's addresses until the agent must move, or ctx ends.
func (a *Agent) watchAddress(ctx context.Context) {
	if next := a.addresses.Run(ctx); next != nil {
		a.restart(*next)
	}
}

// missingAddress says why the agent has no address for the cluster now, or returns "".
func (a *Agent) missingAddress() string {
	if a.addresses == nil {
		return a.config().NoAddress
	}
	return a.addresses.Missing()
}

// PublishedAddr returns a [config.LoadOptions.Published] for one process. With readOnly it changes no file, and so knows
// less about a server.
func PublishedAddr(log *slog.Logger, readOnly bool) func(*config.Config) netip.Addr {
	return (&address.Published{ReadOnly: readOnly, Logger: log}).Addr
}
