package endpoint

import (
	"context"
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

// ForwardToPrimary returns a response that lets the primary datacenter serve a write. Only servers call it.
func (r *Request) ForwardToPrimary(primary string) (Response, error) {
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
		next.ServeHTTP(&awaitingCopy{w, out.Context(), r.d.State}, out)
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
	ctx   context.Context
	state State
}

// WriteHeader implements http.ResponseWriter. The write has succeeded also if its copy is late.
func (w *awaitingCopy) WriteHeader(status int) {
	defer w.ResponseWriter.WriteHeader(status)
	index, _ := strconv.ParseUint(w.Header().Get(aclIndexHeader), 10, 64) // 0 after an error
	w.Header().Del(aclIndexHeader)
	ctx, cancel := context.WithTimeout(w.ctx, copyWait)
	defer cancel()
	for ctx.Err() == nil {
		snap := w.state.Snapshot()
		if source := snap.ACLSource(); source == nil || source.Index >= index {
			return
		}
		select {
		case <-snap.ACLSourceChanged():
		case <-ctx.Done():
		}
	}
}

// Unwrap is for http.ResponseController.
func (w *awaitingCopy) Unwrap() http.ResponseWriter { return w.ResponseWriter }
