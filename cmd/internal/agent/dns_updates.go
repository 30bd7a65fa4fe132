package agent

import (
	"context"
	"errors"
	"net/netip"

	"muster/catalog/command"
	"muster/cmd/internal/config"
	"muster/consensus/rpc"
	"muster/dns"
)

// passUpdate has the leader answer a dynamic update that this agent received.
func (a *Agent) passUpdate(ctx context.Context, client netip.Addr, udp bool, wire []byte) ([]byte, error) {
	reply, err := a.forwarder.Message(ctx, rpc.Message{Client: client, UDP: udp, Wire: wire, Update: true})
	switch {
	case errors.Is(err, rpc.ErrOldServer):
		return nil, dns.ErrNoUpdates
	case errors.Is(err, command.ErrOutcomeUnknown): // the client asks again, which a refusal would keep it from
		a.logs.With("component", "dns").Warn("dns update without an answer: it may have been made", "client", client, "error", err)
		return nil, nil
	}
	return reply, err
}

// buildUpdater makes what answers updates while this server leads. A server whose own DNS is off needs it too: it may come to lead.
func (a *Agent) buildUpdater(cfg *config.Config) error {
	if a.replica == nil {
		return nil
	}
	a.updater = &dns.Updater{Snapshot: a.state.Snapshot, Commit: a.forwarder.Apply, Logger: a.logs.With("component", "dns"), Metrics: a.metrics.Updates}
	if a.dns != nil {
		a.updater.Handler = a.dns.Handler
		return nil
	}
	var err error
	a.updater.Handler, err = dns.NewHandler(a.dnsConfig(cfg), (*answers)(a), dns.Deps{Logger: a.logs.With("component", "dns"), Metrics: a.metrics.DNS})
	return err
}
