package transfer

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/resolve"
	"muster/metrics"
)

// applier sends commands to the leader.
type applier interface {
	Apply(context.Context, command.Command) (command.Result, error)
}

// Deps are the dependencies of a Server. All but Metrics and Network are required.
type Deps struct {
	State   *state.State
	Ready   func() bool // reports whether the state is loaded
	Raft    applier
	Network sockets.Network // carries NOTIFY messages; nil means the host's
	Logger  *slog.Logger
	Metrics *metrics.Secondaries
}

// Server serves zone transfers.
type Server struct {
	Deps
	current   atomic.Pointer[zones]
	slots     chan struct{} // one token per running transfer
	newer     chan uint32   // serials of secondaries that are ahead of us
	tracked   secondaries
	deniedLog throttle.Log           // for unauthorized clients
	refused   atomic.Pointer[string] // last logged reason for refusing all transfers
	used      atomic.Bool            // transfers are configured or have been asked for
	omissions atomic.Pointer[Omissions]
}

// zones holds everything that a reload replaces.
type zones struct {
	exporter *resolve.ZoneExporter
	cfg      resolve.Transfer
	settings catalog.ZoneSettings
	listens  []string      // DNS listen addresses
	changed  chan struct{} // closed by the next reload
}

const (
	// journalVersions is how many versions a secondary may be behind and still get an incremental transfer.
	journalVersions = 2000
	// maxTransfers limits concurrent transfers. Others wait.
	maxTransfers = 8
)

// New returns a server that is ready to answer.
func New(cfg resolve.Config, deps Deps) (*Server, error) {
	s := &Server{Deps: deps, slots: make(chan struct{}, maxTransfers), newer: make(chan uint32, 1)}
	return s, s.Reload(cfg)
}

// Reload replaces the configuration. On error nothing changes.
func (s *Server) Reload(cfg resolve.Config) error {
	exporter, err := resolve.NewZoneExporter(cfg)
	if err != nil {
		return err
	}
	next := &zones{exporter: exporter, cfg: cfg.Transfer, settings: cfg.ZoneSettings(), listens: cfg.Addrs, changed: make(chan struct{})}
	if before := s.current.Swap(next); before != nil {
		close(before.changed)
	}
	if len(next.cfg.Networks)+len(next.cfg.Secondaries) > 0 {
		s.markUsed()
	}
	return nil
}

// Differing returns the keys of the zone settings that differ from the leader's. While there are any, this server
// refuses transfers.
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
	if err := set.authorize(s.State.Snapshot(), w.Client(), key); err != nil {
		if s.deniedLog.Allow() {
			s.Logger.Info("zone transfer refused", "zone", name, "client", w.Client(), "reason", err)
		}
		s.reply(w, q, mdns.RcodeRefused)
		return
	}
	zone := set.exporter.Zone(name)
	if zone == nil || q.Question[0].Qclass != mdns.ClassINET {
		s.reply(w, q, mdns.RcodeNotAuth)
		return
	}
	if err := s.checkReady(set); err != nil {
		text := err.Error()
		if before := s.refused.Swap(&text); before == nil || *before != text {
			s.Logger.Warn("no zone transfers from this server", "reason", err)
		}
		s.reply(w, q, mdns.RcodeRefused)
		return
	}
	s.refused.Store(nil)
	s.markUsed()
	if w.UDP() { // the source may be forged, so only a key makes the serial trustworthy
		s.serve(ctx, w, q, zone, key != nil)
		return
	}
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return
	}
	s.serve(ctx, w, q, zone, key != nil || set.isSecondary(w.Client()))
}

// authorize returns an error if a client may not transfer.
func (z *zones) authorize(s *state.Snapshot, client netip.Addr, key *dynamic.Key) error {
	if keys, _ := s.ZoneKeys(); keys != nil && !z.cfg.IsSigner(client) {
		return errors.New("DNSSEC is on, and a copy has no signatures: list secondaries that sign the zone themselves in dns_config.transfer.signers")
	}
	switch {
	case key != nil && key.Transfer, resolve.InNetworks(z.cfg.Networks, client):
		return nil
	case key != nil:
		return errors.New("the key " + key.Name + " does not allow transfers")
	}
	return errors.New("its address is not in dns_config.transfer.networks, and it is not signed with a key")
}

// isSecondary reports whether an address belongs to a configured secondary.
func (z *zones) isSecondary(client netip.Addr) bool {
	return slices.ContainsFunc(z.cfg.SecondaryAddrs(), func(a netip.AddrPort) bool { return a.Addr().Unmap() == client.Unmap() })
}

// checkReady returns an error if this server cannot serve any transfer.
func (s *Server) checkReady(set *zones) error {
	if !s.Ready() {
		return errors.New("the catalog is being loaded")
	}

	// The data of an old release has a serial for the zone as that release has shown it. The first leader changes both.
	snap := s.State.Snapshot()
	zone, _ := snap.Zone()
	if zone == nil || snap.Level() < catalog.MinLevel {
		return errors.New("the cluster has had no leader since it was founded or upgraded")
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

const (
	// applyTimeout limits a raft command, and retryPause is the delay after a failed one.
	applyTimeout = 5 * time.Second
	retryPause   = time.Second
)

// reportAhead reports that a secondary's serial is newer than ours. That happens after the cluster was rebuilt or
// restored.
func (s *Server) reportAhead(serial uint32) {
	select {
	case s.newer <- serial:
	default: // the next poll reports it again
	}
}

// Run raises the serial above any newer serial that a secondary reports, until ctx ends. The secondary would otherwise
// ignore all changes. The command compares the serials again, so a lagging server does no harm. Run also scans for
// [Omissions].
func (s *Server) Run(ctx context.Context) {
	var scan sync.WaitGroup
	defer scan.Wait()
	scan.Go(func() { s.scanOmissions(ctx) })
	for {
		select {
		case <-ctx.Done():
			return
		case above := <-s.newer:
			res, err := s.apply(ctx, &command.RaiseSerial{Above: above})
			switch {
			case err != nil:
				s.Logger.Warn("cannot raise the serial of the zones above that of a secondary", "serial", above, "error", err)
			case res.OK:
				s.Logger.Warn("serial of the zones raised: a secondary had a newer one, from before the cluster was restored or rebuilt", "above", above)
			}
		}
	}
}

func (s *Server) apply(ctx context.Context, c command.Command) (command.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	return s.Raft.Apply(ctx, c)
}

// Lead runs the leader's duties until ctx ends. It publishes this server's zone settings and notifies the secondaries.
func (s *Server) Lead(ctx context.Context) {
	for ctx.Err() == nil {
		set := s.current.Load()
		within, cancel := context.WithCancel(ctx)
		var work sync.WaitGroup
		work.Go(func() { s.publishSettings(within, set) })
		for _, f := range s.secondariesOf(set) {
			work.Go(func() { f.run(within) })
		}
		select {
		case <-ctx.Done():
		case <-set.changed:
		}
		cancel()
		work.Wait()
		s.tracked.clear()
	}
}

// publishSettings keeps the zone settings in the catalog equal to this server's.
func (s *Server) publishSettings(ctx context.Context, set *zones) {
	backoff := wait.Backoff{Min: retryPause, Max: 10 * retryPause}
	for ctx.Err() == nil {
		zone, changed := s.State.Snapshot().Zone()
		var retry <-chan time.Time
		if zone != nil && !zone.Settings.Equal(set.settings) {
			if _, err := s.apply(ctx, &command.SetZone{Settings: set.settings}); err != nil {
				if ctx.Err() == nil {
					s.Logger.Warn("cannot record the settings of the dns zones, trying again", "error", err)
				}
				retry = time.After(backoff.Next())
			} else {
				backoff.Reset()
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}
