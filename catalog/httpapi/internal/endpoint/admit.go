package endpoint

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/catalog/admission"
)

// smallBytes is the largest body or answer that needs no room at a gate. The limit on connections bounds these.
const smallBytes = 32 << 10

// readPatience is how long a read waits for room. It holds no memory meanwhile.
const readPatience = 30 * time.Second

func (r *Request) caller() admission.Caller { return admission.CallerOf(r.Author()) }

// enter waits for room at a gate. The request keeps it until its response is sent.
func (r *Request) enter(g *admission.Gate, size int, patience time.Duration) error {
	_, err := r.reserve(g, size, patience)
	return err
}

// reserve is like enter, and returns the room.
func (r *Request) reserve(g *admission.Gate, size int, patience time.Duration) (*admission.Room, error) {
	room, err := g.Reserve(r.Context(), r.caller(), size, patience)
	if err == nil {
		r.leaves = append(r.leaves, room.Leave)
	}
	return room, err
}

// EnterLogins waits for room among the logins in flight of an auth method. Names of no method share one gate. The error
// is Busy.
func (r *Request) EnterLogins(method string) error {
	name := ""
	if row := r.d.State.Snapshot().AuthMethod(method); row != nil {
		name = row.Method.Name
	}
	return r.enter(r.d.Admission.Logins.Of(name), 1, r.d.holdTimeout())
}

// countedCaller is like caller, but also names the token of a forwarded request, which is not authenticated here.
func (r *Request) countedCaller() admission.Caller {
	who := r.caller()
	if who.Accessor == "" && r.auth.secret != "" {
		if token, err := r.resolve(r.auth.secret, r.d.State.Snapshot().ACL()); err == nil {
			who.Accessor = token.AccessorID
		}
	}
	return who
}

// end gives the request's room back, and counts it for its caller.
func (r *Request) end(who admission.Caller, refused bool, sent int) {
	for _, leave := range r.leaves {
		leave()
	}
	r.d.Admission.Callers.Count(who, len(r.Body)+sent, refused)
}

// isRefusal reports whether a response, also a forwarded one, turns a request away because of load or the limit of data.
// Routes that report health answer 429 too, but do not ask for a retry.
func isRefusal(status int, h http.Header) bool {
	return status == http.StatusInsufficientStorage || status == http.StatusTooManyRequests && h.Get("Retry-After") != ""
}

// CheckRoom returns a Full error if a registration adds a row that the catalog has no room for. An empty ID names no row.
func (r *Request) CheckRoom(node, serviceID string, checkIDs ...string) error {
	snap := r.d.State.Snapshot()
	err := r.d.Admission.CheckServices(snap)
	if err == nil || snap.Node(node) != nil && (serviceID == "" || snap.Instance(node, serviceID) != nil) &&
		!slices.ContainsFunc(checkIDs, func(id string) bool { return snap.Check(node, id) == nil }) {
		return nil
	}
	return err
}

// feedWatch tells the watchers at a client agent when its copy no longer follows a server. They then wait at one.
type feedWatch struct {
	mu      sync.Mutex
	waiting int
	lost    chan struct{} // nil while no check is scheduled
}

// feedCheck is the time between two checks. A copy that changes its server is back sooner.
const feedCheck = time.Second

// watch returns a channel that is closed if following is false twice in a row before done is called.
func (f *feedWatch) watch(following func() bool) (lost <-chan struct{}, done func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.waiting++; f.lost == nil {
		f.lost = make(chan struct{})
		f.schedule(following, false)
	}
	return f.lost, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.waiting--
	}
}

func (f *feedWatch) schedule(following func() bool, missed bool) {
	time.AfterFunc(feedCheck, func() {
		follows := following()
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.waiting > 0 && (follows || !missed) {
			f.schedule(following, !follows)
			return
		}
		close(f.lost)
		f.lost = nil
	})
}
