package agent

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/beat"
	"muster/catalog/view"
	"muster/cmd/internal/config"
	"muster/dns"
)

// Views keeps a view of the catalog of every remote datacenter. A view is opened when the datacenter is first seen and
// closed when all its servers have left. It stays available while the datacenter is unreachable.
type abroad struct {
	own string
	// ready reports whether known is reliable. Until it has been true once, no datacenter is reported as nonexistent.
	informed func() bool
	known    func() (names []string, all bool) // the remote datacenters, and whether that list is complete
	saved    []string                          // datacenters with a copy on disk from an earlier run; followed until the list is complete
	open     func(dc string) (*view.View, error)
	fail     func(dc, what string, err error)
	// checkServer is called periodically with the server that feeds a datacenter's view.
	fedBy func(dc, server string)
	// stopped reports whether an operator of this datacenter has excluded a datacenter from failover.
	stopped func(dc string) bool
	// maxAge returns failover_max_age.
	maxAge  func() time.Duration
	remote  func(dc string) (dns.View, bool)
	nearest func() []string

	mu     sync.Mutex
	looked bool                 // ready has been true
	views  map[string]*followed // by folded name
	failed map[string]bool      // by folded name; the failure has been logged
}

// follower runs the view of one remote datacenter.
type followed struct {
	view *view.View // nil while the saved copy is loading
	stop context.CancelFunc
	done chan struct{} // closed when the view has stopped
}

func newAbroad(a *Agent, cfg *config.Config) *abroad {
	b := &abroad{
		own: cfg.Datacenter, known: a.otherDatacenters, views: map[string]*followed{}, failed: map[string]bool{},
		open:    func(dc string) (*view.View, error) { return a.newView(cfg, dc) },
		fail:    func(dc, what string, err error) { a.logs.Error(what, "datacenter", dc, "error", err) },
		fedBy:   a.leaveOther,
		stopped: func(dc string) bool { _, stopped := a.agreed().StoppedFor(dc); return stopped },
		maxAge:  func() time.Duration { return a.config().DNS.FailoverMaxAge },
	}
	b.remote, b.nearest = b.source, a.nearestDatacenters
	b.informed = a.ready
	if a.replica == nil { // a server has the list in its raft log
		b.informed = a.catalogIsCurrent
		b.saved = savedViews(under(cfg.DataDir, viewDir), cfg.Datacenter)
	}
	return b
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
	lookAbroadEvery = 250 * time.Millisecond
	// idlePollInterval applies when the agent knows that there are no remote datacenters.
	lookAroundEvery = 2 * time.Second
	// maxViews limits how many datacenters a stray WAN member can make this agent follow.
	maxAbroad = catalog.MaxDatacenters
)

// Run follows all remote datacenters until ctx ends.
func (b *abroad) run(ctx context.Context) {
	for ctx.Err() == nil {
		informed := b.informed() // before known, or a stale list could count as reliable
		names, all := b.known()
		if all {
			b.saved = nil
			b.leave(names)
		}
		for _, dc := range b.admit(slices.Concat(names, b.saved), informed) {
			b.begin(ctx, dc)
		}
		b.check()
		pause := lookAbroadEvery
		if all && informed && len(b.all()) == 0 {
			pause = lookAroundEvery
		}
		rest(ctx, beat.Next(pause))
	}
	for _, f := range b.all() { // ctx has cancelled them
		<-f.done
	}
}

// all returns the followers by folded name.
func (b *abroad) all() map[string]*followed {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.views)
}

// checkServers passes the server of each connected view to checkServer.
func (b *abroad) check() {
	for dc, f := range b.all() {
		if s := f.view.Status(); s.Connected {
			b.fedBy(dc, s.Server)
		}
	}
}

// follow starts the view of an admitted datacenter.
func (b *abroad) begin(ctx context.Context, dc string) {
	v, err := b.open(dc) // slow for a large copy, so the lock is not held
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		delete(b.views, dc)
		if !b.failed[dc] { // log once: every poll retries
			b.failed[dc] = true
			b.fail(dc, "datacenter is not followed", err)
		}
		return
	}
	delete(b.failed, dc)
	f := b.views[dc]
	f.view, f.done = v, make(chan struct{})
	ctx, f.stop = context.WithCancel(ctx)
	go func() {
		defer close(f.done)
		v.Run(ctx)
	}()
}

// admit reserves a follower for each new datacenter, up to maxViews, and returns their folded names.
func (b *abroad) admit(names []string, informed bool) (admitted []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, dc := range names {
		dc = catalog.Fold(dc)
		switch {
		case dc == catalog.Fold(b.own), b.views[dc] != nil, catalog.ValidServiceName(dc) != nil:
		case len(b.views)+len(b.failed) >= maxAbroad && !b.failed[dc]:
		default:
			b.views[dc] = &followed{}
			admitted = append(admitted, dc)
		}
	}
	b.looked = b.looked || informed
	return admitted
}

// retain drops all datacenters except the given ones, and deletes their saved copies.
func (b *abroad) leave(but []string) {
	b.mu.Lock()
	gone := map[string]*followed{}
	for dc, f := range b.views {
		if !slices.ContainsFunc(but, func(name string) bool { return catalog.EqualFold(name, dc) }) {
			gone[dc] = f
			delete(b.views, dc)
		}
	}
	b.mu.Unlock()
	for dc, f := range gone {
		f.stop()
		<-f.done
		if err := f.view.Discard(); err != nil {
			b.fail(dc, "the copy of a datacenter that was removed stays on the disk", err)
		}
	}
}

// View returns the view of a datacenter, if the datacenter is known and its saved copy is loaded.
func (b *abroad) view(dc string) (*view.View, bool) {
	v, _ := b.find(dc)
	return v, v != nil
}

// find returns the view of a datacenter, or nil if it has none yet, and whether the datacenter may exist.
func (b *abroad) find(dc string) (v *view.View, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.views[catalog.Fold(dc)]
	if f == nil {
		return nil, !b.looked
	}
	return f.view, true
}
