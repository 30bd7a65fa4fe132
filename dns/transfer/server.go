package transfer

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/pkg/throttle"
	"muster/dns"
	"muster/metrics"
)

// applier hands commands to the leader, wherever it is.
type applier interface {
	Apply(context.Context, catalog.Command) (catalog.Result, error)
}

// Deps are what a server works with. All are required but Metrics.
type Deps struct {
	State   *catalog.State
	Ready   func() bool // the state is loaded
	Raft    applier
	Logger  *slog.Logger
	Metrics *metrics.Secondaries
}

// Server serves copies of the zones.
type Server struct {
	Deps
	current atomic.Pointer[zones]
	slots   chan struct{} // one token per transfer under way
	newer   chan uint32   // serials that secondaries have and the zones have not
	follow  followers
	denied  throttle.Log           // clients that may not have a copy
	refused atomic.Pointer[string] // what the log said last of why nobody gets a copy
}

// zones are what a configuration makes of the catalog.
type zones struct {
	plain    *dns.Plain
	cfg      dns.Transfer
	settings catalog.ZoneSettings
	listens  []string      // where DNS is served
	changed  chan struct{} // closed when others apply
}

const (
	// versions is how many changes back a secondary may be that gets differences.
	versions = 2000
	// transfers is how many are served at once. Others wait.
	transfers = 8
)

// New returns a server for a configuration. It answers at once.
func New(cfg dns.Config, deps Deps) (*Server, error) {
	s := &Server{Deps: deps, slots: make(chan struct{}, transfers), newer: make(chan uint32, 1)}
	return s, s.Reload(cfg)
}

// Reload replaces the configuration or, on error, leaves it.
func (s *Server) Reload(cfg dns.Config) error {
	plain, err := dns.NewPlain(cfg)
	if err != nil {
		return err
	}
	next := &zones{plain: plain, cfg: cfg.Transfer, settings: cfg.ZoneSettings(), listens: cfg.Addrs, changed: make(chan struct{})}
	if before := s.current.Swap(next); before != nil {
		close(before.changed)
	}
	if len(next.cfg.Networks)+len(next.cfg.Secondaries) > 0 {
		s.State.ZoneJournal().Keep(versions)
	}
	return nil
}

// Differing returns the keys of settings that differ from those of the leader, so that this server must not serve copies.
func (s *Server) Differing() []string {
	zone, _ := s.State.Snapshot().Zone()
	if zone == nil {
		return nil
	}
	return s.current.Load().settings.Differing(zone.Settings)
}

// Transfer implements [dns.Transfers].
func (s *Server) Transfer(ctx context.Context, w dns.ResponseWriter, query []byte, key *dynamic.Key) {
	q := new(mdns.Msg)
	if err := q.Unpack(query); err != nil || len(q.Question) != 1 {
		s.reply(w, q, mdns.RcodeFormatError)
		return
	}
	set := s.current.Load()
	name := q.Question[0].Name
	if err := set.allows(s.State.Snapshot(), w.Client(), key); err != nil {
		if s.denied.Allow() {
			s.Logger.Info("zone transfer refused", "zone", name, "client", w.Client(), "reason", err)
		}
		s.reply(w, q, mdns.RcodeRefused)
		return
	}
	zone := set.plain.Zone(name)
	if zone == nil || q.Question[0].Qclass != mdns.ClassINET {
		s.reply(w, q, mdns.RcodeNotAuth)
		return
	}
	if err := s.able(set); err != nil {
		text := err.Error()
		if before := s.refused.Swap(&text); before == nil || *before != text {
			s.Logger.Warn("no zone transfers from this server", "reason", err)
		}
		s.reply(w, q, mdns.RcodeRefused)
		return
	}
	s.refused.Store(nil)
	s.State.ZoneJournal().Keep(versions)
	if w.UDP() { // one packet, and the sender may be forged: its serial proves nothing
		s.serve(ctx, w, q, zone, key != nil)
		return
	}
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return
	}
	s.serve(ctx, w, q, zone, key != nil || set.lists(w.Client()))
}

// allows returns why a client gets no copy.
func (z *zones) allows(s *catalog.Snapshot, client netip.Addr, key *dynamic.Key) error {
	in := func(networks []netip.Prefix) bool {
		return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(client.Unmap().WithZone("")) })
	}
	if keys, _ := s.ZoneKeys(); keys != nil && !in(z.cfg.Signers) {
		return errors.New("DNSSEC is on, and a copy has no signatures: list secondaries that sign the zone themselves in dns_config.transfer.signers")
	}
	switch {
	case key != nil && key.Transfer, in(z.cfg.Networks):
		return nil
	case key != nil:
		return errors.New("the key " + key.Name + " does not allow transfers")
	}
	return errors.New("its address is not in dns_config.transfer.networks, and it is not signed with a key")
}

// lists reports whether an address is that of a listed secondary.
func (z *zones) lists(client netip.Addr) bool {
	return slices.ContainsFunc(z.cfg.SecondaryAddrs(), func(a netip.AddrPort) bool { return a.Addr().Unmap() == client.Unmap() })
}

// able returns why nobody gets a copy from this server.
func (s *Server) able(set *zones) error {
	if !s.Ready() {
		return errors.New("the catalog is being loaded")
	}
	zone, _ := s.State.Snapshot().Zone()
	if zone == nil {
		return errors.New("some server runs an older version of muster: upgrade all of them")
	}
	if keys := set.settings.Differing(zone.Settings); len(keys) > 0 {
		return errors.New("its settings differ from those of the leader, so its copy would too: give all servers the same " + strings.Join(keys, ", "))
	}
	return nil
}

func (s *Server) reply(w dns.ResponseWriter, q *mdns.Msg, rcode int) {
	m := new(mdns.Msg).SetRcode(q, rcode)
	packed, err := m.Pack()
	if err == nil {
		err = w.Write(packed)
	}
	if err != nil {
		s.Logger.Debug("dns reply not sent", "client", w.Client(), "error", err)
	}
}
