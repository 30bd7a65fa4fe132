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
	"muster/dns/resolve"
)

// abroad is the catalogs of other datacenters, as views that this agent keeps from when it first hears
// of one until all servers of the datacenter have left. A view outlives the way to its datacenter.
type abroad struct {
	own string
	// informed reports whether known can tell. Until it could once, nobody can say that a datacenter does not exist.
	informed func() bool
	known    func() (names []string, all bool) // the others, and whether no further one exists
	saved    []string                          // have a copy on disk from before the start; they count until all are known
	open     func(dc string) (*view.View, error)
	fail     func(dc, what string, err error)
	// fedBy is told, now and then, which server feeds the view of a datacenter.
	fedBy func(dc, server string)
	// stopped reports whether an operator took a datacenter out of failover here.
	stopped func(dc string) bool
	// maxAge is failover_max_age.
	maxAge func() time.Duration
	// remote is source, and nearest the order in which to fail over. They are values, for DNS asks for them with each batch of packets.
	remote  func(dc string) (resolve.View, bool)
	nearest func() []string

	mu     sync.Mutex
	looked bool                 // known has told
	views  map[string]*followed // by folded name
	failed map[string]bool      // by folded name; those that have been told of
}

// followed is a datacenter that this agent follows.
type followed struct {
	view *view.View // nil while its copy is loaded from the disk
	stop context.CancelFunc
	done chan struct{} // closed when the view is no longer fed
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
	if a.replica == nil { // a server has the list in its log
		b.informed = a.catalogIsCurrent
		b.saved = savedViews(under(cfg.DataDir, viewDir), cfg.Datacenter)
	}
	return b
}

// savedViews returns the other datacenters that there are copies of in a directory.
func savedViews(dir, own string) []string {
	files, _ := os.ReadDir(dir) // without one nothing was saved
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
	// lookAroundEvery is for agents that follow no other datacenter and know that there is none.
	lookAroundEvery = 2 * time.Second
	// maxAbroad bounds how many datacenters a stray member of the WAN can have this agent follow.
	maxAbroad = catalog.MaxDatacenters
)

// run follows every other datacenter until ctx ends.
func (b *abroad) run(ctx context.Context) {
	for ctx.Err() == nil {
		informed := b.informed() // first: what it tells next may be older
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
	for _, f := range b.all() { // their contexts have ended with ctx
		<-f.done
	}
}

// all returns what is followed, by folded name.
func (b *abroad) all() map[string]*followed {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.views)
}

// check tells with which servers the views are.
func (b *abroad) check() {
	for dc, f := range b.all() {
		if s := f.view.Status(); s.Connected {
			b.fedBy(dc, s.Server)
		}
	}
}

// begin follows a datacenter that was admitted.
func (b *abroad) begin(ctx context.Context, dc string) {
	v, err := b.open(dc) // which takes its time with a large copy: nobody must wait for it
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		delete(b.views, dc)
		if !b.failed[dc] { // it is tried again all the time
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

// admit gives places to the datacenters that are new, unless there are too many, and returns their folded names.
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

// leave forgets all datacenters but some, with their copies on disk.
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

// view returns the view of a datacenter, if it has been heard of and its copy is loaded.
func (b *abroad) view(dc string) (*view.View, bool) {
	v, _ := b.find(dc)
	return v, v != nil
}

// find returns the view of a datacenter, nil while there is none, and whether the datacenter is known or may be.
func (b *abroad) find(dc string) (v *view.View, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.views[catalog.Fold(dc)]
	if f == nil {
		return nil, !b.looked
	}
	return f.view, true
}
