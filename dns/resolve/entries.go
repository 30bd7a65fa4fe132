package resolve

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"weak"

	"muster/catalog"
	"muster/catalog/state"
)

const (
	// minReused is the number of instances from which a service's entries are kept.
	minReused = 16
	// maxRefreshed is the number of changed instances up to which kept entries are updated and not read again.
	maxRefreshed = 64
)

// RecentEntries keeps the entries of the services that were read last. Unpacking rows is most of the work of a cache
// miss, and a change usually leaves all but one instance as they were.
//
// It holds them only until the next garbage collection, so it needs no limit. The zero value is ready to use. It is safe
// for concurrent use.
type RecentEntries struct {
	mu   sync.Mutex
	kept [32]weak.Pointer[keptEntries] // a ring
	next int
}

// keptEntries are the entries of a service in one snapshot. They are immutable.
type keptEntries struct {
	service    string // in lower case
	generation state.Generation
	version    uint64
	entries    []catalog.Entry
}

// watchEntries is [state.Snapshot.WatchEntries]. The caller must not modify the result.
func (r *RecentEntries) watchEntries(s *state.Snapshot, service string) ([]catalog.Entry, <-chan struct{}) {
	folded := catalog.Fold(service)
	kept, slot := r.find(s, folded)
	var changed <-chan struct{}
	entries := kept.updated(s, folded)
	if len(entries) > 0 {
		changed = s.ServiceIndex(service).Changed
	} else {
		entries, changed = s.WatchEntries(service)
	}
	if len(entries) >= minReused {
		r.store(slot, &keptEntries{strings.Clone(folded), s.Generation(), s.Version(), entries})
	}
	return entries, changed
}

// find returns the kept entries of a service in the snapshot's catalog and their slot, or nil and -1.
func (r *RecentEntries) find(s *state.Snapshot, service string) (*keptEntries, int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for slot := range r.kept {
		if k := r.kept[slot].Value(); k != nil && k.service == service && k.generation.SameState(s.Generation()) {
			return k, slot
		}
	}
	return nil, -1
}

// store fills a slot, or the next one of the ring if slot is -1.
func (r *RecentEntries) store(slot int, k *keptEntries) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slot < 0 {
		slot, r.next = r.next, (r.next+1)%len(r.kept)
	}
	r.kept[slot] = weak.Make(k)
}

// updated returns the entries as a later snapshot has them, or nil if they have to be read again. k may be nil.
func (k *keptEntries) updated(s *state.Snapshot, service string) []catalog.Entry {
	if k == nil || s.Version() < k.version {
		return nil
	}
	names, ok := s.ChangedInstances(service, k.version, maxRefreshed)
	if !ok {
		return nil
	}
	if len(names) == 0 {
		return k.entries
	}

	entries := slices.Clone(k.entries)
	var changed []*catalog.Instance
	for _, name := range names {
		if at, found := positionIn(entries, name.Node, name.ServiceID); found {
			entries = slices.Delete(entries, at, at+1)
		}
		if i := s.Instance(name.Node, name.ServiceID); i != nil && catalog.EqualFold(i.Name, service) {
			changed = append(changed, i)
		}
	}

	for _, e := range s.EntriesOf(changed) {
		if at, found := positionIn(entries, e.Instance.Node, e.Instance.ID); !found { // names may spell a node in two ways
			entries = slices.Insert(entries, at, e)
		}
	}
	return entries
}

// positionIn returns where an instance is in sorted entries, or where it belongs.
func positionIn(entries []catalog.Entry, node, id string) (at int, found bool) {
	return slices.BinarySearchFunc(entries, id, func(e catalog.Entry, id string) int {
		return cmp.Or(catalog.CompareFold(e.Instance.Node, node), strings.Compare(e.Instance.ID, id))
	})
}
