// Package dnsbackend implements the interfaces that the DNS server declares, on top of the agent's components.
package dnsbackend

import (
	"context"
	"log/slog"
	"sync/atomic"

	"muster/catalog"
	"muster/catalog/acl/auth"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/consensus/federation"
	"muster/consensus/reach"
	"muster/dns/dnssec"
	"muster/dns/resolve"
)

// Source gives the DNS server the catalog, its age, the permissions of DNS and the signing keys.
type Source struct {
	node     *cluster.Node
	enforcer *auth.Enforcer // nil: ACLs are off
	log      *slog.Logger
	remote   resolve.Datacenters
	reach    *reach.Tracker

	keys   atomic.Pointer[loadedKeys] // caches the parsed zone keys
	access atomic.Pointer[loadedAccess]
}

// NewSource returns the source for an agent. enforcer is nil if ACLs are off.
func NewSource(node *cluster.Node, enforcer *auth.Enforcer, views *federation.Views, paths *reach.Tracker, log *slog.Logger) *Source {
	return &Source{node: node, enforcer: enforcer, log: log, remote: datacenters{views}, reach: paths}
}

// datacenters implements [resolve.Datacenters].
type datacenters struct{ *federation.Views }

func (d datacenters) DNSView(dc string) (resolve.View, bool) {
	v, known := d.Find(dc)
	if v == nil {
		return resolve.View{}, known
	}
	s := v.Status()
	return resolve.View{Snapshot: v.State().Snapshot(), Ready: s.Ready, Age: s.Age, Stopped: d.OutOfFailover(dc, v)}, true
}

// View implements resolve.Source. It is on the hot path and must not allocate.
func (s *Source) View() resolve.View {
	v := resolve.View{
		Snapshot: s.node.Overlay.Snapshot(), Ready: s.node.CanAnswerDNS(), Age: s.node.Age(), Remote: s.remote,
		Node: s.node.Config().NodeName,
	}
	v.Serial, v.HasSerial = s.node.FeedSerial()
	if hosts := s.reach.OutOfReach(); hosts != nil { // the interface must stay nil without any
		v.OutOfReach = hosts
	}
	if s.enforcer != nil && v.Ready { // before that, the tokens may be missing
		v.Access = s.accessOf(s.enforcer.DNSReader(v.Snapshot, v.Age))
	}
	if v.Ready {
		v.Signing = s.signing(v.Snapshot)
	}
	return v
}

type loadedAccess struct {
	reader *auth.Reader
	access *resolve.Access
}

// accessOf returns the same pointer for as long as it gets the same reader.
func (s *Source) accessOf(r *auth.Reader) *resolve.Access {
	if r == nil {
		return nil
	}
	last := s.access.Load()
	if last == nil || last.reader != r {
		last = &loadedAccess{r, resolve.NewAccess(r.Who, r.Err)}
		last.access.Captured = s.captured
		s.access.Store(last)
	}
	return last.access
}

// captured returns what a prepared query may read with its own token, or nil if it has none.
func (s *Source) captured(q *catalog.PreparedQuery) *resolve.Access {
	hash := q.Captured()
	if hash == nil {
		return nil
	}
	r, expires := s.enforcer.QueryReader(*hash)
	own := resolve.NewAccess(r.Who, r.Err)
	own.Expires = expires
	return own
}

type loadedKeys struct {
	set     *zonekeys.Set
	signing *dnssec.Keys // nil: the zones are unsigned, or the keys are unusable
}

// signing returns the DNSSEC keys. It returns the same pointer while the keys are unchanged.
func (s *Source) signing(snap *state.Snapshot) *dnssec.Keys {
	set := s.node.ZoneKeys(snap)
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

// LogAccess logs the permissions of DNS as soon as current is closed, instead of at the first query.
func (s *Source) LogAccess(ctx context.Context, current <-chan struct{}) {
	select {
	case <-current:
		s.View()
	case <-ctx.Done():
	}
}
