package discovery

import (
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

// maxEntriesPerMessage limits how many log entries one message covers.
const maxEntriesPerMessage = 256

// eventStream streams changes of nodes, services and checks as server-sent events, from the agent's own catalog. A
// client resumes with Last-Event-ID or ?index. It then either misses nothing, or gets "reset" and must read everything
// again. A row that changed several times is sent once.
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
		h.streamEvents(w, r, since, lineage, &streamView{r: q})
	})}, nil
}

// resumeAt returns the index up to which the client has seen all changes, or 0 for a new client.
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

// lineageOf returns the lineage that the client's index belongs to, or zero if the client does not say.
func lineageOf(r *endpoint.Request) (l catalog.Lineage, err error) {
	if text := r.Query.Get("lineage"); text != "" && l.UnmarshalText([]byte(text)) != nil {
		return l, catalog.Errorf(catalog.Invalid, "lineage: %.40q is not a history ID", text)
	}
	return l, nil
}

// eventWriter writes one client's stream.
type eventWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	sent    uint64 // the last event ID that the client has
}

func (h *handlers) streamEvents(w http.ResponseWriter, r *http.Request, since uint64, lineage catalog.Lineage, v *streamView) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	if r.Method == http.MethodHead {
		return
	}
	heartbeat := time.NewTicker(api.EventHeartbeat)
	defer heartbeat.Stop()
	e := &eventWriter{w: w, control: http.NewResponseController(w), sent: since}
	if _, err := v.refresh(); err != nil {
		return
	}
	changes := h.State.Changes()
	begin := changes.Snapshot()
	v.remember(begin)
	if since == 0 && e.sendPosition("begin", begin) != nil {
		return
	}
	if since != 0 && e.write(":\n\n") != nil { // shows a resuming client at once that it is connected
		return
	}
	// A client with a partial view cannot resume: there is no way to tell which deleted rows it was allowed to see.
	reset := cannotResume(begin, since, lineage) || since != 0 && v.partial
	for resumes := since != 0; ; reset, resumes = false, false {
		changed, before := changes.Changed(), changes.Snapshot()
		entries, head, ok := changes.Since(e.sent)
		permissionsChanged, err := v.refresh()
		if err != nil {
			return
		}
		now := changes.Snapshot()
		if !ok || reset || permissionsChanged || resumes && hasReturned(now, entries) {
			changes = h.State.Changes()
			begin = changes.Snapshot()
			v.remember(begin)
			if e.sendPosition("reset", begin) != nil {
				return
			}
			continue
		}
		if len(entries) > 0 {
			if e.sendChanges(v, now, entries) != nil {
				return
			}
			v.remember(before, now)
		}
		select {
		case <-changed:
		case <-heartbeat.C:
			if e.heartbeat(head) != nil {
				return
			}
		case <-h.Closing:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// cannotResume reports whether the client's index comes from another lineage, or from an agent that is ahead of this
// one.
func cannotResume(snap *state.Snapshot, since uint64, lineage catalog.Lineage) bool {
	return since > snap.Index || since > 0 && lineage != catalog.Lineage{} && lineage != snap.Lineage()
}

// hasReturned reports whether a node or instance that the entries remove exists again. A stream that resumes cannot
// tell which rows went with it.
func hasReturned(snap *state.Snapshot, entries []*state.Change) bool {
	return slices.ContainsFunc(entries, func(entry *state.Change) bool {
		removed, err := entry.Removed(nil)
		return err != nil || slices.ContainsFunc(removed, func(t state.RowRef) bool {
			return t.ServiceID == "" && snap.Node(t.Node) != nil || t.ServiceID != "" && snap.Instance(t.Node, t.ServiceID) != nil
		})
	})
}

// sendChanges sends the rows that the log entries have changed.
func (e *eventWriter) sendChanges(v *streamView, now *state.Snapshot, entries []*state.Change) error {
	seen := v.filter(now)
	for len(entries) > 0 {
		n := min(len(entries), maxEntriesPerMessage)
		change, err := changedRows(v, seen, entries[:n], e.sent)
		if err != nil {
			return err // unreachable: this agent has already decoded or created these entries
		}
		change.Index, change.Lineage = entries[n-1].Index, lineageText(now)
		if entries = entries[n:]; v.partial && isEmpty(&change) {
			e.sent = change.Index
			continue
		}
		if err := e.send("change", change.Index, change); err != nil {
			return err
		}
	}
	return nil
}

// changedRows looks up the rows that the entries touched. It omits rows that have not changed since the index.
func changedRows(v *streamView, snap *state.Snapshot, entries []*state.Change, since uint64) (api.CatalogChange, error) {
	e := api.CatalogChange{Nodes: []*api.Node{}, Services: []api.StreamedService{}, Checks: []*api.HealthCheck{}, Gone: []api.GoneRow{}}
	var touched []state.RowRef
	for _, entry := range entries {
		var err error
		if touched, err = entry.Touched(touched); err != nil {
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
			if i := snap.Instance(t.Node, t.ServiceID); i != nil && i.CreateIndex > since {
				touched = append(touched, v.checksSeenOf(t)...) // it may have been removed with them, and have returned
			}
		}
		if n := snap.Node(t.Node); n != nil && n.CreateIndex > since && t == (state.RowRef{Node: t.Node}) {
			touched = append(touched, v.rowsSeenOn(t.Node)...) // it may have been removed with them, and have returned
		}
		addRow(&e, v, snap, t, since)
	}
	return e, nil
}

// isEmpty reports whether a change contains nothing that the client may see.
func isEmpty(e *api.CatalogChange) bool {
	return len(e.Nodes)+len(e.Services)+len(e.Checks)+len(e.Gone) == 0
}

func addRow(e *api.CatalogChange, v *streamView, snap *state.Snapshot, t state.RowRef, since uint64) {
	exists := true
	switch {
	case t.CheckID != "":
		c := snap.Check(t.Node, t.CheckID)
		if exists = c != nil; exists && c.ModifyIndex > since {
			e.Checks = append(e.Checks, v.r.ShowCheck(c))
		}
	case t.ServiceID != "":
		i := snap.Instance(t.Node, t.ServiceID)
		if exists = i != nil; exists && i.ModifyIndex > since {
			e.Services = append(e.Services, api.StreamedService{Node: i.Node, NodeService: convert.Service(i)})
		}
	default:
		n := snap.Node(t.Node)
		if exists = n != nil; exists && n.ModifyIndex > since {
			e.Nodes = append(e.Nodes, convert.Node(n))
		}
	}
	if !exists && v.sawRow(t) {
		e.Gone = append(e.Gone, api.GoneRow(t))
	}
}

// sendPosition sends a "begin" or "reset" event with the current index.
func (e *eventWriter) sendPosition(event string, snap *state.Snapshot) error {
	at := struct {
		Index   uint64
		Lineage string `json:",omitempty"`
	}{snap.Index, lineageText(snap)}
	return e.send(event, at.Index, at)
}

// lineageText returns the ID of the catalog's lineage, or "" if it has none yet.
func lineageText(snap *state.Snapshot) string {
	if snap.Lineage() == (catalog.Lineage{}) {
		return ""
	}
	return snap.Lineage().String()
}

// heartbeat keeps the stream open and advances the client's event ID to the head of the log.
func (e *eventWriter) heartbeat(head uint64) error {
	if head == e.sent {
		return e.write(":\n\n")
	}
	e.sent = head
	return e.write(fmt.Sprintf("id: %d\n\n", head))
}

// send encodes an event while it writes it. One change can cover megabytes of rows, and every client gets its own copy.
func (e *eventWriter) send(event string, index uint64, data any) error {
	e.sent = index
	if err := e.control.SetWriteDeadline(time.Now().Add(endpoint.WriteTimeout)); err != nil {
		return err
	}

	if _, err := fmt.Fprintf(e.w, "id: %d\nevent: %s\ndata: ", index, event); err != nil {
		return err
	}
	if err := endpoint.WriteJSON(e.w, data); err != nil {
		return err
	}
	return e.write("\n\n")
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
	// Clear the deadline between writes, because an expired deadline kills an idle HTTP/2 stream.
	return e.control.SetWriteDeadline(time.Time{})
}

// streamView decides what a stream may show its client. A deleted row cannot be authorized by name any more, so the
// view keeps the snapshots that the client has seen.
type streamView struct {
	r          *endpoint.Request
	authorizer *acl.Authorizer
	partial    bool // some rows may be hidden from the client
	// seen holds the catalog before and at the last message.
	seen []*state.Snapshot
}

// refresh resolves the client's permissions again and reports whether they have changed. It fails if the stream must
// end.
func (v *streamView) refresh() (changed bool, err error) {
	if v.r.FollowACLMode() {
		return false, errors.New("the ACL mode of the servers has changed")
	}
	if !v.r.Enforced() {
		return false, nil
	}
	if err := v.r.Reauthenticate(v.r.UnfilteredSnapshot().ACL()); err != nil || v.r.Caller().Authorizer == v.authorizer {
		return false, err
	}
	v.authorizer = v.r.Caller().Authorizer
	all := func(of acl.Resource) bool { return v.authorizer.DecideBelow(of, "").Allows(acl.Read) }
	v.partial = !v.r.ReportOnly() && !(all(acl.Node) && all(acl.Service))
	return true, nil
}

// filter returns the part of a snapshot that the client may see.
func (v *streamView) filter(snap *state.Snapshot) *state.Snapshot {
	if !v.partial {
		return snap
	}
	return snap.As(v.r.Caller())
}

// remember records the snapshots that the client has seen.
func (v *streamView) remember(snaps ...*state.Snapshot) {
	v.seen = nil
	for _, snap := range snaps {
		v.seen = append(v.seen, v.filter(snap))
	}
}

// rowsSeenOn returns the instances and checks that the client may have seen on a node.
func (v *streamView) rowsSeenOn(node string) (rows []state.RowRef) {
	for _, snap := range v.seen {
		for _, i := range snap.InstancesOn(node) {
			rows = append(rows, state.RowRef{Node: node, ServiceID: i.ID})
		}
		for _, c := range snap.ChecksOn(node) {
			rows = append(rows, state.RowRef{Node: node, CheckID: c.ID})
		}
	}
	return rows
}

// checksSeenOf returns the checks of an instance that the client may have seen.
func (v *streamView) checksSeenOf(instance state.RowRef) (rows []state.RowRef) {
	for _, snap := range v.seen {
		for _, c := range snap.ChecksOfInstance(instance.Node, instance.ServiceID) {
			rows = append(rows, state.RowRef{Node: instance.Node, CheckID: c.ID})
		}
	}
	return rows
}

// sawRow reports whether the client may have seen a row that is now deleted.
func (v *streamView) sawRow(t state.RowRef) bool {
	return !v.partial || slices.ContainsFunc(v.seen, func(snap *state.Snapshot) bool {
		switch {
		case t.CheckID != "":
			return snap.Check(t.Node, t.CheckID) != nil
		case t.ServiceID != "":
			return snap.Instance(t.Node, t.ServiceID) != nil
		}
		return snap.Node(t.Node) != nil
	})
}
