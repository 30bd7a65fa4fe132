package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync/atomic"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
	"muster/cmd/internal/agent/internal/auth"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/consensus/rpc"
	"muster/dns"
	"muster/dns/dnssec"
	"muster/dns/resolve"
)

// dnsSource gives the DNS server the catalog, its age, the permissions of DNS and the signing keys.
type dnsSource struct {
	node      *cluster.Node
	integrity *cluster.Integrity
	enforcer  *auth.Enforcer // nil: ACLs are off
	log       *slog.Logger
	remote    resolve.Datacenters

	keys atomic.Pointer[loadedKeys] // caches the parsed zone keys
}

// View implements resolve.Source. It is on the hot path and must not allocate.
func (s *dnsSource) View() resolve.View {
	v := resolve.View{
		Snapshot: s.node.Overlay.Snapshot(), Ready: s.integrity.CanAnswerDNS(), Age: s.node.Age(), Remote: s.remote,
		Node: s.node.Config().NodeName,
	}
	if s.node.View != nil {
		v.Serial, v.HasSerial = s.node.View.Serial()
	}
	if s.enforcer != nil && v.Ready { // before that, the tokens may be missing
		v.Access = s.enforcer.DNSAccess(v.Snapshot, v.Age)
	}
	if v.Ready {
		v.Signing = s.signing(v.Snapshot)
	}
	return v
}

type loadedKeys struct {
	set     *zonekeys.Set
	signing *dnssec.Keys // nil: the zones are unsigned, or the keys are unusable
}

// signing returns the DNSSEC keys. It returns the same pointer while the keys are unchanged.
func (s *dnsSource) signing(snap *state.Snapshot) *dnssec.Keys {
	set := snap.ZoneKeySet()
	if s.node.Replica == nil {
		set = s.node.View.ZoneKeys()
	}
	last := s.keys.Load()
	if last != nil && last.set == set {
		return last.signing
	}
	now := &loadedKeys{set: set}
	if set != nil {
		var err error
		if now.signing, err = dnssec.Load(set); err != nil {
			s.log.Error("the DNS zones are not signed, and validating resolvers reject all answers", "error", err)
		}
	}
	s.keys.Store(now)
	return now.signing
}

// dnsServers implements dns.Servers.
type dnsServers struct{ node *cluster.Node }

func (s dnsServers) Sign(ctx context.Context, request []byte, index uint64) ([]byte, error) {
	return s.send(ctx, rpc.Message{Wire: request, Sign: true, Index: index})
}

func (s dnsServers) Query(ctx context.Context, query []byte) ([]byte, error) {
	return s.send(ctx, rpc.Message{Client: netip.IPv6Loopback(), Wire: query})
}

func (s dnsServers) send(ctx context.Context, m rpc.Message) ([]byte, error) {
	reply, err := s.node.Forwarder.Message(ctx, m)
	switch {
	case errors.Is(err, rpc.ErrOldServer):
		return nil, dns.ErrOldServers
	case errors.Is(err, rpc.ErrBusy):
		return nil, dnssec.ErrBusy
	}
	return reply, err
}

// forwardUpdate has the leader answer a dynamic update that this agent received.
func (s *dnsSource) forwardUpdate(ctx context.Context, client netip.Addr, udp bool, wire []byte) ([]byte, error) {
	reply, err := s.node.Forwarder.Message(ctx, rpc.Message{Client: client, UDP: udp, Wire: wire, Update: true})
	switch {
	case errors.Is(err, rpc.ErrOldServer):
		return nil, dns.ErrNoUpdates
	case errors.Is(err, command.ErrOutcomeUnknown): // send no reply, so that the client retries; a refusal would be final
		s.log.Warn("the leader did not answer a dns update; it may have been applied", "client", client, "error", err)
		return nil, nil
	}
	return reply, err
}

// logAccess logs the permissions of DNS as soon as current is closed, instead of at the first query.
func (s *dnsSource) logAccess(ctx context.Context, current <-chan struct{}) {
	select {
	case <-current:
		s.View()
	case <-ctx.Done():
	}
}

// answerMessage answers a DNS message that another agent forwarded to this server, or an update that this server
// received as the leader.
func (a *Agent) answerMessage(ctx context.Context, m rpc.Message) ([]byte, error) {
	if m.Update {
		return a.updater.Answer(ctx, m.Client, m.Wire)
	}
	if m.Sign {
		return a.updater.Handler.SignFor(m.Wire) // this handler also exists with DNS off
	}
	if a.dns == nil {
		return nil, catalog.Errorf(catalog.Unavailable, "DNS is off on server %s", a.config().NodeName)
	}
	w := forwardedMessage{Message: m}
	a.dns.ServeWire(ctx, &w, m.Wire)
	return w.reply, nil
}

// forwardedMessage collects the reply to a forwarded message.
type forwardedMessage struct {
	rpc.Message
	reply []byte
}

func (w *forwardedMessage) Client() netip.Addr { return w.Message.Client }

func (w *forwardedMessage) UDP() bool { return w.Message.UDP }

func (w *forwardedMessage) Write(reply []byte) error {
	w.reply = append([]byte{}, reply...)
	return nil
}

// watchBrakes logs brakes that engage and end. Every agent does so, because brakes affect its answers.
func watchBrakes(ctx context.Context, snapshot func() *state.Snapshot, log *slog.Logger, engaged func()) {
	known := map[string]catalog.Brake{}
	for {
		brakes, queryIndex := snapshot().Brakes()
		known = logBrakes(known, brakes, log, engaged)
		select {
		case <-ctx.Done():
			return
		case <-queryIndex.Changed:
		}
	}
}

// logBrakes logs how brakes differ from the known ones, and returns them by service.
func logBrakes(known map[string]catalog.Brake, brakes []*catalog.Brake, log *slog.Logger, engaged func()) map[string]catalog.Brake {
	now := make(map[string]catalog.Brake, len(brakes))
	for _, b := range brakes {
		now[b.Service] = *b
		was, old := known[b.Service]
		switch {
		case !old || was.Index != b.Index:
			engaged()
			log.Warn("brake on: too many instances failed together, so DNS keeps them", "service", b.Service,
				"failed", b.Failed, "of", b.Of, "allowed_percent", b.Percent, "index", b.Index)
			if b.Lifted {
				log.Warn("brake off: DNS leaves out failing instances", "service", b.Service)
			}
		case b.Lifted && !was.Lifted:
			log.Warn("brake off: DNS leaves out failing instances", "service", b.Service)
		}
	}
	for service, was := range known {
		if _, still := now[service]; !still {
			log.Info("brake ended", "service", service, "lifted", was.Lifted)
		}
	}
	return now
}
