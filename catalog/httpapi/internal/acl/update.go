package acl

import (
	"encoding/hex"
	"net/http"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
)

// An update replaces a whole row. So a client that reads a row, changes it and writes it back would undo whatever another
// client has written in between. To prevent that, it names the version that it has read, and gets errChanged if the row
// has another one by now.
//
// The version of a token, policy or role is its hash, because the client may have read a copy in a secondary datacenter,
// whose indexes differ. Auth methods and binding rules are never copied, and their version is the ModifyIndex.
var errChanged = endpoint.Errorf(http.StatusPreconditionFailed, "the object has changed since it was read")

// requireHash returns errChanged if the request names another hash than the row's.
func requireHash(r *endpoint.Request, stored []byte) error {
	if !r.Has("if-hash") {
		return nil
	}

	read, err := hex.DecodeString(r.Query.Get("if-hash"))
	if err != nil {
		return catalog.Errorf(catalog.Invalid, "if-hash: write the object's Hash in hexadecimal")
	}
	if string(read) != string(stored) {
		return errChanged
	}
	return nil
}

// requireIndex returns errChanged if the request names another ModifyIndex than the row's.
func requireIndex(r *endpoint.Request, stored uint64) error {
	read, err := r.Uint("if-index")
	if err == nil && r.Has("if-index") && read != stored {
		return errChanged
	}
	return err
}

// applyIfUnchanged commits a change, and returns errChanged if the state finds its IfIndex outdated. That happens if
// another leader has committed an update since this one compared the request with the row.
func applyIfUnchanged(r *endpoint.Request, c command.Command) error {
	res, err := r.Apply(c)
	if err == nil && !res.OK {
		return errChanged
	}
	return err
}

// updateQueue serves updates on the leader, one at a time, so that no update is committed between another's comparison
// and its commit. It is full during an update. Below [catalog.LevelConditions], nothing else keeps them apart.
type updateQueue chan struct{}

func newUpdateQueue() updateQueue { return make(updateQueue, 1) }

// inTurn returns a handler that runs update when it is its turn.
func (q updateQueue) inTurn(update endpoint.Handler) endpoint.Handler {
	return func(r *endpoint.Request) (endpoint.Response, error) {
		if res, forwarded, err := r.Forward(endpoint.OnLeader, ""); forwarded || err != nil {
			return res, err
		}

		ctx, cancel := r.WithHoldTimeout()
		defer cancel()

		select {
		case q <- struct{}{}:
			defer func() { <-q }()
		case <-ctx.Done():
			return endpoint.Response{}, catalog.Errorf(catalog.Busy, "other updates of ACLs are taking too long; try again")
		}
		return update(r)
	}
}
