package endpoint

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/acl"
	"muster/catalog/state"
)

// ReadList is Read for results that can be large. Requests that ask the same with the same rights share one result and its
// encoding, so the query must depend only on the URL and the caller's permissions. A large answer waits for room.
func (r *Request) ReadList(query QueryFunc) (Response, error) {
	l := &listReader{r: r, query: query}
	defer l.release()
	return r.read(l.find)
}

// listKey is what the result of a list depends on, besides the state.
type listKey struct {
	path, query, near string
	wan               bool
	rights            *acl.Authorizer
	reportOnly        string // the accessor, whose refusals are logged
}

// sharedLists holds the last result of each list that some request reads or waits for.
type sharedLists struct {
	mu    sync.Mutex
	lists map[listKey]*sharedList
}

type sharedList struct {
	users int           // guarded by sharedLists.mu
	turn  chan struct{} // full while a request computes
	last  atomic.Pointer[listResult]
}

// listResult is a Result whose Value is in answer.
type listResult struct {
	Result
	generation state.Generation
	stateIndex uint64
	filtered   bool
	answer     atomic.Pointer[answer] // nil after answerTime
}

// answerTime is how long a large answer is kept for others. Watchers that one change wakes come within it.
const answerTime = 500 * time.Millisecond

// listReader is the use of a sharedList by one request.
type listReader struct {
	r     *Request
	query QueryFunc
	key   listKey
	list  *sharedList
}

// find implements finder.
func (l *listReader) find(after uint64) (Result, error) {
	result, err := l.result(after)
	if err != nil || result.answer == nil || result.answer.size <= smallBytes {
		return result, err
	}
	gate, size := &l.r.d.Admission.Answers, result.answer.size
	if result.answer.isStreamed() {
		gate, size = &l.r.d.Admission.Streams, 1
	}
	if l.r.enter(gate, size, 0) == nil {
		return result, nil
	}
	// The request lets go of its result while it waits. Otherwise all that wait could hold different ones.
	if err := l.r.enter(gate, size, readPatience); err != nil {
		return Result{}, err
	}
	return l.result(0)
}

// result returns a result that is at least as new as the present state. It has an answer if its index is above after.
func (l *listReader) result(after uint64) (Result, error) {
	snap, err := l.r.VisibleSnapshot()
	if err != nil {
		return Result{}, err
	}
	l.use(l.r.listKey())
	if result, fits := l.reuse(snap, after); fits {
		return result, nil
	}
	select {
	case l.list.turn <- struct{}{}:
		defer func() { <-l.list.turn }()
	case <-l.r.Context().Done():
		return Result{}, ErrClientGone
	}
	if result, fits := l.reuse(snap, after); fits {
		return result, nil
	}
	return l.compute(after)
}

// reuse returns the last result, if it serves a request that has seen snap.
func (l *listReader) reuse(snap *state.Snapshot, after uint64) (_ Result, fits bool) {
	last := l.list.last.Load()
	switch {
	case last == nil:
		return Result{}, false
	case last.maxIndex() <= after: // the request waits, and any change will wake it
		return last.Result, !isClosed(last.Index.Changed) && !isClosed(last.AlsoIndex.Changed)
	case !last.generation.AtLeast(snap.Generation()) || last.stateIndex < snap.Index: // the rows change before the generation
		return Result{}, false
	}
	result := last.Result
	result.answer, l.r.Filtered = last.answer.Load(), last.filtered
	return result, result.answer != nil
}

func (l *listReader) compute(after uint64) (Result, error) {
	r := l.r
	leave, err := r.d.Admission.Lists.Enter(r.Context(), r.caller(), 1, readPatience)
	if err != nil {
		return Result{}, err
	}
	defer leave()
	before := r.d.State.Snapshot()
	result, err := r.RunQuery(l.query)
	if err != nil {
		return Result{}, err
	}
	var found *answer
	if result.maxIndex() > after {
		if found, err = r.listAnswer(result); err != nil {
			return Result{}, err
		}
	}
	result.Value = nil
	if r.auth.caller.Authorizer == l.key.rights { // the token's policies may just have changed
		last := &listResult{Result: result, generation: before.Generation(), stateIndex: before.Index, filtered: r.Filtered}
		if last.answer.Store(found); found != nil && found.size > smallBytes {
			time.AfterFunc(answerTime, func() { last.answer.Store(nil) })
		}
		l.list.last.Store(last)
	}
	result.answer = found
	return result, nil
}

func (r *Request) listKey() listKey {
	query := maps.Clone(r.Query)
	for _, own := range []string{"index", "wait", "token", "stale", "consistent", "cached"} {
		delete(query, own)
	}
	key := listKey{path: r.URL.Path, query: query.Encode(), near: r.Near(), wan: wantsWANAddresses(r), rights: r.auth.caller.Authorizer}
	if key.rights != nil && r.ReportOnly() {
		key.reportOnly = r.auth.caller.AccessorID
	}
	return key
}

// use makes this request a user of the list with a key.
func (l *listReader) use(key listKey) {
	if l.list != nil && l.key == key {
		return
	}
	l.release()
	all := &l.r.d.lists
	all.mu.Lock()
	defer all.mu.Unlock()
	if l.key, l.list = key, all.lists[key]; l.list == nil {
		if all.lists == nil {
			all.lists = map[listKey]*sharedList{}
		}
		l.list = &sharedList{turn: make(chan struct{}, 1)}
		all.lists[key] = l.list
	}
	l.list.users++
}

func (l *listReader) release() {
	if l.list == nil {
		return
	}
	all := &l.r.d.lists
	all.mu.Lock()
	defer all.mu.Unlock()
	if l.list.users--; l.list.users == 0 {
		delete(all.lists, l.key)
	}
	l.list = nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
