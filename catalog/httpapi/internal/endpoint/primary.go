package endpoint

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

// ACLCopier copies the tokens, policies and roles of the primary datacenter. Only the leader calls it.
type ACLCopier interface {
	Status() api.ACLReplication
	SetPrimary(context.Context, api.ACLPrimaryRequest) (api.ACLPrimaryResult, error)
}

const (
	// toPrimaryHeader marks a write that a secondary datacenter has passed on. It is not passed on again.
	toPrimaryHeader = "X-Muster-To-Primary"
	// aclIndexHeader, in the response to such a write, is the primary's index of ACLs that includes it.
	aclIndexHeader = "X-Muster-Acl-Index"
	// copyWait is how long that response waits for the copy, so that its receiver can use the new row here.
	copyWait = 2 * time.Second
)

// ForwardToPrimary returns a response that lets the primary datacenter serve a write. Only servers call it. changesCopy
// says that this datacenter has a copy of the written row.
func (r *Request) ForwardToPrimary(primary string, changesCopy bool) (Response, error) {
	if r.Header.Get(toPrimaryHeader) != "" {
		return Response{}, catalog.Errorf(catalog.Conflict, "%s is no primary datacenter: it copies from %s", r.d.Datacenter, primary)
	}
	next := r.d.remote(primary)
	if next == nil {
		return Response{}, catalog.Errorf(catalog.Unavailable, "the primary datacenter %s is not known here", primary)
	}
	return r.d.forward(r, remoteDatacenter, http.HandlerFunc(func(w http.ResponseWriter, out *http.Request) { // out is a clone
		query := out.URL.Query()
		query.Set("dc", primary)
		out.URL.RawQuery = query.Encode()
		out.Header.Set(toPrimaryHeader, "1")
		next.ServeHTTP(&awaitingCopy{ResponseWriter: w, ctx: out.Context(), state: r.d.State, changesCopy: changesCopy}, out)
	})), nil
}

// TellSecondary adds the index of a write to its response, if a secondary datacenter has passed the write on.
func (r *Request) TellSecondary(res *Response, aclIndex uint64) {
	if r.Header.Get(toPrimaryHeader) != "" {
		res.Header = http.Header{aclIndexHeader: {strconv.FormatUint(aclIndex, 10)}}
	}
}

// awaitingCopy holds back the primary's response until this server has the copy of the written row.
type awaitingCopy struct {
	http.ResponseWriter
	ctx         context.Context
	state       State
	changesCopy bool
	replaced    bool // the primary's response is dropped
}

// WriteHeader implements http.ResponseWriter. The write has succeeded also if its copy is late. It has not if the old
// copy stays in force, because the caller would take a token for revoked.
func (w *awaitingCopy) WriteHeader(status int) {
	index, _ := strconv.ParseUint(w.Header().Get(aclIndexHeader), 10, 64) // 0 after an error
	w.Header().Del(aclIndexHeader)
	source, outcome := w.await(index), "has made the change"
	if status == http.StatusNotFound {
		outcome = "lacks this row"
	}
	if w.replaced = (index > 0 || status == http.StatusNotFound) && w.changesCopy && source != nil && source.Paused; !w.replaced {
		w.ResponseWriter.WriteHeader(status)
		return
	}
	w.Header().Del("Content-Encoding")
	http.Error(w.ResponseWriter, fmt.Sprintf("%[1]s %[2]s, but the old copy stays valid here, because copying has paused: "+
		"run `muster acl replication -primary %[1]s`", source.Primary, outcome), http.StatusConflict)
}

// await waits until the copies have reached an index of the primary, or cannot, and returns their state.
func (w *awaitingCopy) await(index uint64) *catalog.ACLSource {
	ctx, cancel := context.WithTimeout(w.ctx, copyWait)
	defer cancel()
	for {
		snap := w.state.Snapshot()
		if source := snap.ACLSource(); source == nil || source.Index >= index || source.Paused || ctx.Err() != nil {
			return source
		}
		select {
		case <-snap.ACLSourceChanged():
		case <-ctx.Done():
		}
	}
}

// Write implements http.ResponseWriter.
func (w *awaitingCopy) Write(body []byte) (int, error) {
	if w.replaced {
		return len(body), nil
	}
	return w.ResponseWriter.Write(body)
}

// Unwrap is for http.ResponseController.
func (w *awaitingCopy) Unwrap() http.ResponseWriter { return w.ResponseWriter }
