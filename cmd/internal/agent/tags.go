package agent

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"muster/catalog/api"
	"muster/catalog/beat"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// Gossip tags that the agent publishes, besides those of the leader and gossip packages.
const (
	// TagTLS is "1" if the agent uses TLS to reach servers, and absent otherwise.
	tagTLS = "tls"
	// tagDatacenters lists the remote datacenters that a server knows, separated by spaces. It is for clients, which
	// are not in the WAN pool.
	tagDatacenters = "datacenters"
	// TagWAN is a server's WAN gossip address as host:port. It is absent if the server is not in the WAN pool.
	tagWAN = "wan"
)

// maxDatacentersTag limits the length of that tag, because all tags must fit in one packet.
const maxDatacentersTag = 192

// SyncState records whether the catalog matches this agent's registrations. The zero value is not in sync.
type inLine struct {
	mu      sync.Mutex
	is      bool
	changed chan struct{} // closed at the next change; nil: nobody waits
}

func (l *inLine) set(is bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.is = is
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// Get returns the state, and a channel that the next Set closes.
func (l *inLine) get() (bool, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.is, l.changed
}

const (
	// firstProbeTimeout limits how long checks that start as passing can delay their node's return. Most first probes
	// finish within half a second.
	provingTime = 10 * time.Second
	// tagsRetry is the delay after a failure to publish tags.
	tagsRetry = time.Second
)

// Publish keeps the LAN gossip tags up to date until ctx ends.
func (a *Agent) keepTags(ctx context.Context) {
	told := map[string]string{}
	p := proof{unproven: a.store.Unproven, changed: a.store.Changed, arrived: a.verdictsArrived}
	for ctx.Err() == nil {
		var founded, met, restored, withdrawn <-chan struct{} // nil on clients
		if a.replica != nil {
			_, founded = a.replica.LeaderWatch()
			restored = a.state.Snapshot().HistoryChanged()
			if a.replica.Err() == nil {
				withdrawn = a.replica.Failed()
			}
		}
		if a.wan != nil {
			met = a.wan.Changed()
		}
		is, changed := a.inLine.get()
		proven, progress := p.of(is, time.Now())
		var retry <-chan time.Time
		if next := a.tags(proven); !maps.Equal(next, told) {
			if err := a.lan.SetTags(next); err == nil {
				told = next
			} else {
				if ctx.Err() == nil {
					a.logs.Warn("cannot send this agent's state to others, trying again", "error", err)
				}
				retry = time.After(tagsRetry)
			}
		}
		if !proven && is || a.replica != nil && a.replica.Leader() == "" { // a server without a leader may find out that it is superseded
			retry = time.After(tagsRetry)
		}
		if retry == nil && (a.view != nil || a.rpcCerts != nil) {
			retry = time.After(beat.Next(leader.NoServerTime)) // losing the servers is not signalled
		}
		select {
		case <-ctx.Done():
		case <-founded:
		case <-restored:
		case <-withdrawn:
		case <-met:
		case <-changed:
		case <-progress:
		case <-retry:
		}
	}
}

// Current returns the tags that describe this agent's state.
func (a *Agent) tags(inLine bool) map[string]string {
	t := map[string]string{api.TagACL: a.config().ACL.Mode().String()}
	if a.replica != nil && a.replica.HasState() {
		t[leader.TagState] = "1"
		a.tellHistory(t)
	}
	if inLine {
		t[leader.TagInLine] = "1"
	}
	if a.view != nil && a.view.Disconnected() >= leader.NoServerTime || a.replica != nil && !a.isLeader() && a.lockedOut() != nil {
		t[leader.TagNoServer] = "1"
	}
	if a.rpcCerts != nil && a.rpcCerts.VerifyOutgoing() {
		t[tagTLS] = "1"
	}
	if further := a.config().Further; further.IsValid() {
		t[gossip.TagFurther] = further.String()
	}
	if a.wan != nil {
		t[tagWAN] = a.wan.Addr().String()
	}
	if a.replica != nil {
		if others := a.tellable(a.datacenters()[1:]); others != "" {
			t[tagDatacenters] = others
		}
	}
	return t
}

// joinDatacenters joins as many names as fit in the tag.
func (a *Agent) tellable(names []string) string {
	n := len(names)
	for n > 0 && len(strings.Join(names[:n], " ")) > maxDatacentersTag {
		n--
	}
	if n < len(names) {
		a.logs.Warn("clients get only the first datacenters, because the list of all names is too long", "datacenters", len(names), "told", n)
	}
	return strings.Join(names[:n], " ")
}

// probeGate decides when this node's catalog rows can be trusted: the catalog is in sync, and no check passes only
// because of its initial status. Checks start as critical by default. Those keep their instances out of answers anyway,
// so the gate does not wait for them.
type proof struct {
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
func (p *proof) of(inLine bool, now time.Time) (bool, <-chan struct{}) {
	if !inLine || p.done {
		return inLine, nil
	}
	if p.since.IsZero() {
		p.since = now
	}
	changed := p.changed()
	if len(p.unproven()) == 0 {
		// The last result may still be in flight, because the sync state predates it.
		p.done, changed = p.arrived()
	}
	if p.done = p.done || now.Sub(p.since) >= provingTime; p.done {
		return true, nil
	}
	return false, changed
}

// resultsArrived reports whether this agent's catalog has the current status of each local check. If not, it returns a
// channel that is closed when it may have them.
func (a *Agent) verdictsArrived() (bool, <-chan struct{}) {
	snap, node := a.state.Snapshot(), a.config().NodeName
	changed := snap.NodeMark(node).Changed
	for _, c := range a.store.Checks() {
		if row := snap.Check(node, c.ID); row == nil || snap.AsSeenBy(node, row).Status != c.Status {
			return false, changed
		}
	}
	return true, nil
}
