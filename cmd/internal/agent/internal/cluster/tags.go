package cluster

import (
	"context"
	"log/slog"
	"maps"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"muster/catalog/api"
	"muster/catalog/local"
	"muster/catalog/pkg/notify"
	"muster/consensus/enroll"
	"muster/consensus/federation"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// Gossip tags that the agent publishes, besides those of the leader and gossip packages.
const (
	// TagTLS is "1" if the agent uses TLS to reach servers, and absent otherwise.
	TagTLS = "tls"
	// tagDatacenters lists the remote datacenters that a server knows, separated by spaces. It is for clients, which
	// are not in the WAN pool.
	tagDatacenters = "datacenters"
)

const (
	// firstProbeTimeout limits how long checks that start as passing can delay their node's return. Most first probes
	// finish within half a second.
	firstProbeTimeout = 10 * time.Second
	// tagsRetry is the delay after a failure to publish tags.
	tagsRetry = time.Second
)

// Tags computes and publishes this agent's gossip tags.
type Tags struct {
	Node     *Node
	Renewer  *enroll.Renewer // nil: the agent has not enrolled
	Logger   *slog.Logger
	Reloaded notify.Notifier // of the configuration
}

// Publish keeps the LAN gossip tags up to date until ctx ends.
func (tg *Tags) Publish(ctx context.Context, store *local.Store, syncer *local.Syncer, synced *SyncState) {
	published := map[string]string{}
	failing := false // only the first failure in a row is logged
	p := probeGate{unproven: store.Unproven, changed: store.Changed, arrived: syncer.ResultsArrived}
	for ctx.Err() == nil {
		role := tg.Node.tagsExpiry(tg.Node)
		var wanChanged <-chan struct{}
		if tg.Node.WAN != nil {
			wanChanged = tg.Node.WAN.Changed()
		}
		var renewed <-chan struct{}
		if tg.Renewer != nil {
			_, renewed = tg.Renewer.Generation()
		}
		reloaded := tg.Reloaded.Changed()
		inSync, changed := synced.Get()
		trusted, progress := p.open(inSync, time.Now())
		var retry <-chan time.Time
		if next := tg.current(trusted); !maps.Equal(next, published) {
			if err := tg.Node.LAN.SetTags(next); err == nil {
				published, failing = next, false
			} else {
				if ctx.Err() == nil && !failing {
					tg.Logger.Warn("cannot send this agent's state to others, trying again", "error", err)
				}
				retry, failing = time.After(tagsRetry), true
			}
		}
		if !trusted && inSync {
			retry = time.After(tagsRetry)
		}
		if retry == nil && role.after > 0 {
			retry = time.After(role.after)
		}
		select {
		case <-ctx.Done():
		case <-role.leader:
		case <-role.lineage:
		case <-role.failure:
		case <-role.maxLevel:
		case <-wanChanged:
		case <-renewed:
		case <-reloaded:
		case <-changed:
		case <-progress:
		case <-retry:
		}
	}
}

// tagNoLeader is "1" on a server that is cut off from the leader. Clients try it last, and nobody else reads the tag.
//
// It is not [leader.TagNoServer], for which the leader distrusts the agent's rows. A server that has
// lost only its link to the leader still commits them through a third. Its instances would lose their exclusive tags.
const tagNoLeader = "no-leader"

// Tags returns the tags with which this agent enters gossip.
func (s *Self) Tags() map[string]string {
	t := map[string]string{api.TagACL: s.Config().ACL.Mode().String()}
	s.addTags(s, t)
	if s.Certs != nil && s.Certs.VerifyOutgoing() {
		t[TagTLS] = "1"
	}
	if step := s.Config().Enrolment.Step; step != enroll.Secured {
		t[enroll.StepTag] = strconv.Itoa(int(step))
	}
	if altAddr := s.Config().OtherFamilyAddr; altAddr.IsValid() {
		t[gossip.TagAltAddr] = altAddr.String()
	}
	return t
}

// current returns the tags that describe this agent's state.
func (tg *Tags) current(inSync bool) map[string]string {
	t := tg.Node.Tags()
	if tg.Node.missesServers(tg.Node.LAN) {
		t[leader.TagNoServer] = "1"
	}
	if tg.Node.missesLeader(tg.Node.LAN) {
		t[tagNoLeader] = "1"
	}
	if inSync {
		t[leader.TagSynced] = "1"
	}
	if tg.Renewer != nil {
		generation, _ := tg.Renewer.Generation()
		t[enroll.Tag] = strconv.FormatUint(generation, 10)
	}
	if tg.Node.WAN != nil {
		t[federation.TagWAN] = tg.Node.WAN.Addr().String()
		room := tg.Node.LAN.RoomForTag(t, tagDatacenters) // so this tag must be the last
		if others := tg.joinDatacenters(tg.Node.Datacenters()[1:], room); others != "" {
			t[tagDatacenters] = others
		}
	}
	return t
}

// joinDatacenters joins as many names as fit in room bytes. All tags must fit in one packet.
func (tg *Tags) joinDatacenters(names []string, room int) string {
	n := len(names)
	for n > 0 && len(strings.Join(names[:n], " ")) > room {
		n--
	}
	if n < len(names) {
		tg.Logger.Warn("clients get only the first datacenters, because the list of all names is too long", "datacenters", len(names), "told", n)
	}
	return strings.Join(names[:n], " ")
}

// SyncState records whether the catalog matches this agent's registrations. The zero value is not in sync.
type SyncState struct {
	inSync  atomic.Bool
	changes notify.Notifier
}

// Set records the state.
func (s *SyncState) Set(inSync bool) {
	s.inSync.Store(inSync)
	s.changes.Notify()
}

// Get returns the state, and a channel that the next Set closes.
func (s *SyncState) Get() (bool, <-chan struct{}) {
	changed := s.changes.Changed()
	return s.inSync.Load(), changed
}

// probeGate decides when this node's catalog rows can be trusted: the catalog is in sync, and no check passes only
// because of its initial status. Checks start as critical by default. Those keep their instances out of answers anyway,
// so the gate does not wait for them.
type probeGate struct {
	unproven func() []string
	changed  func() <-chan struct{} // closed when unproven may have changed
	// arrived reports whether the catalog has the probe results. If not, it returns a channel that is closed when it
	// may have them.
	arrived func() (bool, <-chan struct{})

	since time.Time // when the catalog was first in sync; zero: not yet
	done  bool      // checks added later are not waited for
}

// open reports whether the rows can be trusted. If only a probe result is missing, it also returns a channel that is
// closed when the result may have arrived.
func (p *probeGate) open(inSync bool, now time.Time) (bool, <-chan struct{}) {
	if !inSync || p.done {
		return inSync, nil
	}
	if p.since.IsZero() {
		p.since = now
	}
	changed := p.changed()
	if len(p.unproven()) == 0 {
		// The last result may still be in flight, because the sync state predates it.
		p.done, changed = p.arrived()
	}
	if p.done = p.done || now.Sub(p.since) >= firstProbeTimeout; p.done {
		return true, nil
	}
	return false, changed
}
