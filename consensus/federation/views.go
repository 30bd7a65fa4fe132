package federation

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/catalog/view"
	"muster/consensus/gossip"
	"muster/consensus/leader"
	"muster/consensus/rpc"
)

// Views keeps a view of the catalog of every remote datacenter. A view is opened when the datacenter is first seen and
// closed when all its servers have left. It stays available while the datacenter is unreachable.
type Views struct {
	Beat *wait.Beat // may be nil. Set it before Run

	*Directory
	forwarder *rpc.Forwarder
	saved     []string // datacenters with a copy on disk from an earlier run; followed until the list is complete
	open      func(dc string) (*view.View, error)
	log       *slog.Logger
	standings atomic.Pointer[catalog.Standings] // only Run sets it
	presumed  presumptions                      // only Run uses it

	mu        sync.Mutex
	wasReady  bool                 // ready has been true
	followers map[string]*follower // by folded name
	failed    map[string]bool      // by folded name; the failure has been logged
}

// follower runs the view of one remote datacenter.
type follower struct {
	view *view.View // nil while the saved copy is loading
	stop context.CancelFunc
	done chan struct{} // closed when the view has stopped
}

// NewViews returns views that Run opens with open. savedDir holds the copies saved by an earlier run, and may be empty.
func NewViews(dir *Directory, forwarder *rpc.Forwarder, savedDir string, open func(dc string) (*view.View, error), log *slog.Logger) *Views {
	vs := &Views{Directory: dir, forwarder: forwarder, open: open, log: log, followers: map[string]*follower{}, failed: map[string]bool{}}
	if !dir.Server { // a server has the list in its raft log
		vs.saved = savedViews(savedDir, vs.Datacenter)
	}
	var loading []catalog.Standing
	for _, dc := range vs.saved {
		loading = append(loading, catalog.Standing{Name: dc, Missing: true})
	}
	vs.setStandings(loading, true)
	return vs
}

// ready reports whether the list of datacenters is reliable. Until that has been so once, no datacenter is reported as
// nonexistent.
func (vs *Views) ready() bool {
	if vs.Server {
		return vs.Node.Ready()
	}
	return vs.Node.IsCurrent()
}

// savedViews returns the remote datacenters that have a saved copy in dir.
func savedViews(dir, own string) []string {
	files, _ := os.ReadDir(dir) // a missing directory means that nothing was saved
	var names []string
	for _, f := range files {
		if name := f.Name(); filepath.Ext(name) == "" && name != own && catalog.ValidServiceName(name) == nil {
			names = append(names, name)
		}
	}
	return names
}

const (
	pollInterval = wait.BeatPeriod
	// idlePollInterval applies when the agent knows that there are no remote datacenters.
	idlePollInterval = 2 * time.Second
	// maxViews limits how many datacenters a stray WAN member can make this agent follow.
	maxViews = catalog.MaxDatacenters
)

// Run follows all remote datacenters until ctx ends.
func (vs *Views) Run(ctx context.Context) {
	for ctx.Err() == nil {
		var joined <-chan struct{}
		if vs.WAN != nil {
			joined = vs.WAN.Changed()
		}
		ready := vs.ready() // before the list, or a stale list could count as reliable
		names, all := vs.remotes()
		if all {
			vs.saved = nil
			vs.retain(names)
		}
		names = slices.Concat(names, vs.saved)
		for _, dc := range vs.admit(names, ready) {
			vs.follow(ctx, dc)
		}
		vs.publish(names)
		vs.checkServers()
		pause := pollInterval
		if all && ready && len(vs.all()) == 0 {
			pause = idlePollInterval
		}
		_ = wait.SleepOrWake(ctx, vs.Beat.Until(pause), joined) // a new datacenter is NXDOMAIN until then
	}
	for _, f := range vs.all() { // ctx has cancelled them
		<-f.done
	}
}

// all returns the followers by folded name.
func (vs *Views) all() map[string]*follower {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	return maps.Clone(vs.followers)
}

// checkServers passes the server of each connected view to checkFeedServer.
func (vs *Views) checkServers() {
	for dc, f := range vs.all() {
		if s := f.view.Status(); s.Connected {
			vs.checkFeedServer(dc, s.Server)
		}
	}
}

// follow starts the view of an admitted datacenter.
func (vs *Views) follow(ctx context.Context, dc string) {
	v, err := vs.open(dc) // slow for a large copy, so the lock is not held
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if err != nil {
		delete(vs.followers, dc)
		if !vs.failed[dc] { // log once: every poll retries
			vs.failed[dc] = true
			vs.log.Error("cannot open the view of a remote datacenter", "datacenter", dc, "error", err)
		}
		return
	}
	delete(vs.failed, dc)
	f := vs.followers[dc]
	f.view, f.done = v, make(chan struct{})
	ctx, f.stop = context.WithCancel(ctx)
	go func() {
		defer close(f.done)
		v.Run(ctx)
	}()
}

// admit reserves a follower for each new datacenter, up to maxViews, and returns their folded names.
func (vs *Views) admit(names []string, ready bool) (admitted []string) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, dc := range names {
		dc = catalog.Fold(dc)
		switch {
		case dc == catalog.Fold(vs.Datacenter), vs.followers[dc] != nil, catalog.ValidServiceName(dc) != nil:
		case len(vs.followers)+len(vs.failed) >= maxViews && !vs.failed[dc]:
		default:
			vs.followers[dc] = &follower{}
			admitted = append(admitted, dc)
		}
	}
	vs.wasReady = vs.wasReady || ready
	return admitted
}

// retain drops all datacenters except the given ones, and deletes their saved copies.
func (vs *Views) retain(keep []string) {
	isGone := func(dc string) bool {
		return !slices.ContainsFunc(keep, func(name string) bool { return catalog.EqualFold(name, dc) })
	}

	vs.mu.Lock()
	maps.DeleteFunc(vs.failed, func(dc string, _ bool) bool { return isGone(dc) })
	gone := map[string]*follower{}
	for dc, f := range vs.followers {
		if isGone(dc) {
			gone[dc] = f
			delete(vs.followers, dc)
		}
	}
	vs.mu.Unlock()
	for dc, f := range gone {
		f.stop()
		<-f.done
		if err := f.view.Discard(); err != nil {
			vs.log.Error("cannot delete the saved copy of a removed datacenter", "datacenter", dc, "error", err)
		}
	}
}

// View returns the view of a datacenter, if the datacenter is known and its saved copy is loaded.
func (vs *Views) View(dc string) (*view.View, bool) {
	v, _ := vs.Find(dc)
	return v, v != nil
}

// Find returns the view of a datacenter, or nil if it has none yet, and whether the datacenter may exist.
func (vs *Views) Find(dc string) (v *view.View, known bool) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	f := vs.followers[catalog.Fold(dc)]
	if f == nil {
		return nil, !vs.wasReady
	}
	return f.view, true
}

// Snapshot returns a remote datacenter's catalog for prepared queries over HTTP. It returns the data regardless of its
// age, because the agent has nothing newer.
func (vs *Views) Snapshot(dc string) (*state.Snapshot, error) {
	v, known := vs.Find(dc)
	switch {
	case !known:
		return nil, catalog.Errorf(catalog.NotFound, "no datacenter %q", dc)
	case v == nil || !v.Status().Ready:
		return nil, catalog.Errorf(catalog.Unavailable, "nothing is known of datacenter %q yet", dc)
	}
	return v.State().Snapshot(), nil
}

// Freshness describes the age and usability of this agent's copy of a remote datacenter.
func (vs *Views) Freshness(dc string) catalog.ReplicaStatus {
	c := vs.replicaStatus(dc)
	if c.FailoverStatus == catalog.FailoverLost && vs.Standings().IsPresumed(dc) {
		c.FailoverStatus = catalog.FailoverOK
	}
	return c
}

// replicaStatus is Freshness without presumptions.
func (vs *Views) replicaStatus(dc string) catalog.ReplicaStatus {
	v, _ := vs.View(dc)
	if v == nil {
		return catalog.ReplicaStatus{Missing: true}
	}
	s := v.Status()
	c := catalog.ReplicaStatus{Age: s.Age, Missing: !s.Ready, Old: s.Age > vs.MaxAge()}
	c.KnownLeader = s.Connected && s.Leader != "" && !c.Old // a client's server keeps reporting the last known leader
	c.Reason, _ = v.Datacenters().StoppedFor(dc)
	switch {
	case vs.OutOfFailover(dc, v):
		c.FailoverStatus = catalog.FailoverStopped
	case c.Old:
		c.FailoverStatus = catalog.FailoverLost
	}
	return c
}

// OutOfFailover reports whether a datacenter is excluded from failover, either here or by its own operator.
func (vs *Views) OutOfFailover(dc string, v *view.View) bool {
	_, byItself := v.Datacenters().StoppedFor(dc)
	_, here := vs.Node.Replicated().StoppedFor(dc)
	return byItself || here
}

// ForLeader returns what the leader needs to track remote datacenters, or nil if this server is not in the WAN pool.
func (vs *Views) ForLeader() leader.WAN {
	if vs.WAN == nil {
		return nil
	}
	return leaderWAN{vs}
}

// leaderWAN implements [leader.WAN].
type leaderWAN struct{ *Views }

func (w leaderWAN) Members() ([]gossip.Member, <-chan struct{}) {
	changed := w.WAN.Changed() // before the read, so that no change is missed
	return w.WAN.MembersAndPruned(), changed
}

func (w leaderWAN) Greet(ctx context.Context, dc, addr string) (leader.Greeting, error) {
	return w.forwarder.Peek(ctx, dc, addr)
}

func (w leaderWAN) Held(dc string) catalog.Lineage {
	v, held := w.View(dc)
	if !held {
		return catalog.Lineage{}
	}
	return v.State().Snapshot().Lineage()
}

// Proxy returns a handler that forwards requests to a remote datacenter, and whether the datacenter may exist.
func (vs *Views) Proxy(dc string) (http.Handler, bool) {
	dc = catalog.Fold(dc)
	if _, known := vs.Find(dc); !known && len(vs.Servers(dc)) == 0 {
		return nil, false
	}
	return vs.forwarder.ProxyTo(dc, func() []string { return vs.serversForRequests(dc) }), true
}

// serversForRequests is like Servers, but keeps a failed server that still sends its catalog. After a partition, gossip
// spreads the verdicts of the other side, and counts healthy servers as failed until they refute that.
func (vs *Views) serversForRequests(dc string) []string {
	at := vs.Node.RemoteServers(dc)
	if v, held := vs.View(dc); held {
		if s := v.Status(); s.Connected && !slices.Contains(at, s.Server) && vs.isFailedServer(dc, s.Server) {
			at = append(at, s.Server)
		}
	}
	return vs.withoutOthers(dc, at)
}

// checkFeedServer moves a datacenter's feed to another server if the current one belongs to another cluster with the
// same datacenter name.
func (vs *Views) checkFeedServer(dc, server string) {
	if d := vs.Node.Replicated().Find(dc); vs.WAN != nil && d != nil && len(d.Others) > 0 &&
		slices.Contains(vs.Node.RemoteServers(dc), server) && !slices.Contains(vs.Servers(dc), server) {
		vs.forwarder.Refollow(dc)
	}
}

// removeTimeout is how long the leader gets to notice that all servers of a datacenter have left.
const removeTimeout = 3 * time.Second

// Remove forces all servers of a datacenter to leave. None of them may be alive. If gossip has already forgotten some
// of them, it deletes the datacenter from the replicated list instead.
func (vs *Views) Remove(ctx context.Context, dc string) error {
	if vs.WAN == nil {
		return catalog.Errorf(catalog.Invalid, "this agent is in no WAN pool: ask a server that has a serf_wan port")
	}
	for _, m := range vs.WAN.Members() {
		if !catalog.EqualFold(m.Datacenter, dc) || m.Status == gossip.Left {
			continue
		}
		if m.Status != gossip.Failed && !m.Remembered {
			return catalog.Errorf(catalog.Conflict, "%s is alive: stop the servers of %s first", m.Name, dc)
		}
		if err := vs.WAN.ForceLeave(m.Name, true); err != nil && !errors.Is(err, gossip.ErrUnknownMember) {
			return err
		}
	}
	for end := time.Now().Add(removeTimeout); ctx.Err() == nil; _ = wait.Sleep(ctx, 50*time.Millisecond) {
		list := vs.Node.Replicated()
		if list.Find(dc) == nil {
			return nil
		}
		if time.Now().Before(end) {
			continue
		}
		known := slices.DeleteFunc(slices.Clone(list.Known), func(d catalog.Datacenter) bool { return catalog.EqualFold(d.Name, dc) })
		if _, err := vs.forwarder.Apply(ctx, &command.SetDatacenters{Known: known, Index: list.ModifyIndex}); err != nil {
			return err
		}
	}
	return ctx.Err()
}
