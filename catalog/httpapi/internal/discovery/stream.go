package discovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// eventSteps is how many steps of the log one message tells of at most.
const eventSteps = 256

// eventStream streams changes of nodes, services and checks as server-sent events, from
// the agent's own catalog. A client that was cut off goes on with Last-Event-ID, or ?index: it misses
// nothing, or is told by "reset" to read everything anew. Rows that changed several times since are told of once.
func (h *handlers) eventStream(q *endpoint.Request) (endpoint.Response, error) {
	since, err := resumeAt(q)
	if err != nil {
		return endpoint.Response{}, err
	}
	lineage, err := lineageOf(q)
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{Blocked: true, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.streamEvents(w, r, since, lineage, &sight{r: q})
	})}, nil
}

// resumeAt returns the index that a client has seen all changes up to, 0 if it begins.
func resumeAt(r *endpoint.Request) (uint64, error) {
	field, text := "Last-Event-ID", r.Header.Get("Last-Event-ID")
	if text == "" {
		field, text = "index", r.Query.Get("index")
	}
	if text == "" {
		return 0, nil
	}
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, catalog.Errorf(catalog.Invalid, "%s: %.40q is not an index", field, text)
	}
	return index, nil
}

// lineageOf returns the history that a client's index is of, zero when it does not say.
func lineageOf(r *endpoint.Request) (l catalog.Lineage, err error) {
	if text := r.Query.Get("lineage"); text != "" && l.UnmarshalText([]byte(text)) != nil {
		return l, catalog.Errorf(catalog.Invalid, "lineage: %.40q is none", text)
	}
	return l, nil
}

// eventWriter is one client's stream.
type eventWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	sent    uint64 // the id that the client has
}

func (h *handlers) streamEvents(w http.ResponseWriter, r *http.Request, since uint64, lineage catalog.Lineage, v *sight) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	if r.Method == http.MethodHead {
		return
	}
	beat := time.NewTicker(api.EventHeartbeat)
	defer beat.Stop()
	e := &eventWriter{w: w, control: http.NewResponseController(w), sent: since}
	if _, err := v.renew(); err != nil {
		return
	}
	changes := h.Changes()
	begin := changes.Snapshot()
	v.knows(begin)
	if since == 0 && e.mark("begin", begin) != nil {
		return
	}
	if since != 0 && e.write(":\n\n") != nil { // a client that goes on knows at once that it is heard
		return
	}
	// What is gone since a client was cut off cannot be told to one that sees a part only.
	for ahead := elsewhere(begin, since, lineage) || since != 0 && v.partial; ; ahead = false {
		moved, before := changes.Changed(), changes.Snapshot()
		steps, head, ok := changes.Since(e.sent)
		other, err := v.renew()
		if err != nil {
			return
		}
		if !ok || ahead || other {
			changes = h.Changes()
			begin = changes.Snapshot()
			v.knows(begin)
			if e.mark("reset", begin) != nil {
				return
			}
			continue
		}
		if len(steps) > 0 {
			now := changes.Snapshot()
			if e.tell(v, now, steps) != nil {
				return
			}
			v.knows(before, now)
		}
		select {
		case <-moved:
		case <-beat.C:
			if e.beat(head) != nil {
				return
			}
		case <-h.Closing:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// elsewhere reports whether a client that goes on has an index of another catalog, or of an agent ahead of us.
func elsewhere(snap *state.Snapshot, since uint64, lineage catalog.Lineage) bool {
	return since > snap.Index || since > 0 && lineage != catalog.Lineage{} && lineage != snap.Lineage()
}

// tell sends what steps have changed.
func (e *eventWriter) tell(v *sight, now *state.Snapshot, steps []*state.Change) error {
	seen := v.of(now)
	for len(steps) > 0 {
		n := min(len(steps), eventSteps)
		change, err := changed(v, seen, steps[:n], e.sent)
		if err != nil {
			return err // cannot be: the same steps were decoded or made here before
		}
		change.Index, change.Lineage = steps[n-1].Index, lineageText(now)
		if steps = steps[n:]; v.partial && isEmpty(&change) {
			e.sent = change.Index
			continue
		}
		body, err := json.Marshal(change)
		if err != nil {
			return err
		}
		if err := e.send("change", change.Index, string(body)); err != nil {
			return err
		}
	}
	return nil
}

// changed looks up the rows that steps touched. Those not changed since an index are left out.
func changed(v *sight, snap *state.Snapshot, steps []*state.Change, since uint64) (api.CatalogChange, error) {
	e := api.CatalogChange{Nodes: []*api.Node{}, Services: []api.StreamedService{}, Checks: []*api.HealthCheck{}, Gone: []api.GoneRow{}}
	var touched []state.RowRef
	for _, step := range steps {
		var err error
		if touched, err = step.Touched(touched); err != nil {
			return e, err
		}
	}
	seen := map[state.RowRef]bool{}
	for len(touched) > 0 {
		t := touched[0]
		touched, t.Node = touched[1:], catalog.Fold(t.Node)
		if seen[t] {
			continue
		}
		seen[t] = true
		if t.ServiceID != "" {
			for _, c := range snap.ChecksOfInstance(t.Node, t.ServiceID) {
				touched = append(touched, state.RowRef{Node: c.Node, CheckID: c.ID})
			}
		}
		addRow(&e, v, snap, t, since)
	}
	return e, nil
}

// isEmpty reports whether the client may see nothing of a change.
func isEmpty(e *api.CatalogChange) bool {
	return len(e.Nodes)+len(e.Services)+len(e.Checks)+len(e.Gone) == 0
}

func addRow(e *api.CatalogChange, v *sight, snap *state.Snapshot, t state.RowRef, since uint64) {
	there := true
	switch {
	case t.CheckID != "":
		c := snap.Check(t.Node, t.CheckID)
		if there = c != nil; there && c.ModifyIndex > since {
			e.Checks = append(e.Checks, convert.Check(c))
		}
	case t.ServiceID != "":
		i := snap.Instance(t.Node, t.ServiceID)
		if there = i != nil; there && i.ModifyIndex > since {
			e.Services = append(e.Services, api.StreamedService{Node: i.Node, NodeService: convert.Service(i)})
		}
	default:
		n := snap.Node(t.Node)
		if there = n != nil; there && n.ModifyIndex > since {
			e.Nodes = append(e.Nodes, convert.Node(n))
		}
	}
	if !there && v.had(t) {
		e.Gone = append(e.Gone, api.GoneRow(t))
	}
}

// mark tells where the stream is: that it begins, or that the client has missed changes.
func (e *eventWriter) mark(event string, snap *state.Snapshot) error {
	at := struct {
		Index   uint64
		Lineage string `json:",omitempty"`
	}{snap.Index, lineageText(snap)}
	data, err := json.Marshal(at)
	if err != nil {
		return err
	}
	return e.send(event, at.Index, string(data))
}

// lineageText is the name of a catalog's history, empty when it has none yet.
func lineageText(snap *state.Snapshot) string {
	if snap.Lineage() == (catalog.Lineage{}) {
		return ""
	}
	return snap.Lineage().String()
}

// beat keeps the stream open, and the client's id where the log is.
func (e *eventWriter) beat(head uint64) error {
	if head == e.sent {
		return e.write(":\n\n")
	}
	e.sent = head
	return e.write(fmt.Sprintf("id: %d\n\n", head))
}

func (e *eventWriter) send(event string, index uint64, data string) error {
	e.sent = index
	return e.write(fmt.Sprintf("id: %d\nevent: %s\ndata: %s\n\n", index, event, data))
}

func (e *eventWriter) write(text string) error {
	if err := e.control.SetWriteDeadline(time.Now().Add(endpoint.WriteTimeout)); err != nil {
		return err
	}
	if _, err := e.w.Write([]byte(text)); err != nil {
		return err
	}
	if err := e.control.Flush(); err != nil {
		return err
	}
	// An HTTP/2 stream dies of a deadline even between writes, so there is none then.
	return e.control.SetWriteDeadline(time.Time{})
}

// sight is what a stream may tell its client. Rows that are gone cannot be asked for their names, so it remembers the catalog as the client
// knew it.
type sight struct {
	r       *endpoint.Request
	by      *acl.Authorizer
	partial bool // there may be rows that the client must not hear of
	// knew is the catalog before and at the last message; none as long as the client may see everything.
	knew []*state.Snapshot
}

// renew looks up anew what the client may see, and reports whether that has changed. The error is that it may see nothing any more.
func (v *sight) renew() (changed bool, err error) {
	if v.r.FollowACLMode() {
		return false, errors.New("the ACL mode of the servers has changed")
	}
	if !v.r.Enforced() {
		return false, nil
	}
	if err := v.r.Reauthenticate(v.r.UnfilteredSnapshot().ACL()); err != nil || v.r.Caller().Authorizer == v.by {
		return false, err
	}
	v.by = v.r.Caller().Authorizer
	all := func(of acl.Resource) bool { return v.by.DecideBelow(of, "").Allows(acl.Read) }
	v.partial = !v.r.ReportOnly() && !(all(acl.Node) && all(acl.Service))
	return true, nil
}

// of returns the part of a catalog that the client may see.
func (v *sight) of(snap *state.Snapshot) *state.Snapshot {
	if !v.partial {
		return snap
	}
	return snap.As(v.r.Caller())
}

// knows notes what the client knows from now on.
func (v *sight) knows(snaps ...*state.Snapshot) {
	v.knew = nil
	if v.partial {
		for _, snap := range snaps {
			v.knew = append(v.knew, v.of(snap))
		}
	}
}

// had reports whether the client may know of a row that is gone.
func (v *sight) had(t state.RowRef) bool {
	return !v.partial || slices.ContainsFunc(v.knew, func(snap *state.Snapshot) bool {
		switch {
		case t.CheckID != "":
			return snap.Check(t.Node, t.CheckID) != nil
		case t.ServiceID != "":
			return snap.Instance(t.Node, t.ServiceID) != nil
		}
		return snap.Node(t.Node) != nil
	})
}
