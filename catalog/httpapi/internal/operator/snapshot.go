package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/archive"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// Snapshotter saves and restores snapshots. It is used only on servers, and Restore only on the leader.
type Snapshotter interface {
	// About returns the metadata that is not part of the state. The caller sets Created.
	About() archive.About
	// Restore replaces the whole cluster's state by one that Snapshot.Persist wrote, and returns once it is in effect.
	// It reads state immediately and to the end. A read error changes nothing. Errors carry catalog codes.
	Restore(ctx context.Context, state io.Reader) error
	// Spool returns the directory for snapshots that are being received. Empty means the system's temporary directory.
	Spool() string
}

var errNoSnapshots = endpoint.Errorf(http.StatusNotImplemented, "this agent serves no snapshots")

func (h *handlers) snapshotRoutes() []endpoint.Route {
	rt := endpoint.NewRoute("/v1/snapshot", endpoint.OnLeaderUnlessStale, endpoint.Get(endpoint.AllSecrets, h.getSnapshot), endpoint.Put(endpoint.AllSecrets, h.putSnapshot))
	rt.StreamsBody = true
	return []endpoint.Route{rt}
}

// getSnapshot sends the state as an archive. A quorum confirms that it is current, unless ?stale is set.
func (h *handlers) getSnapshot(r *endpoint.Request) (endpoint.Response, error) {
	if h.Snapshots == nil {
		return endpoint.Response{}, errNoSnapshots
	}
	opts, err := r.ReadOptions()
	if err != nil {
		return endpoint.Response{}, err
	}
	if opts.Mode == catalog.Default {
		opts.Mode = catalog.Consistent
	}
	fresh, err := r.WaitFresh(opts.Mode)
	if err != nil {
		return endpoint.Response{}, err
	}
	r.ClearWriteDeadline() // the first byte is sent only after all rows have been counted
	return endpoint.Response{Blocked: true, Handler: http.HandlerFunc(func(w http.ResponseWriter, download *http.Request) {
		snap := r.UnfilteredSnapshot()
		(&endpoint.QueryMeta{Index: snap.Index, Freshness: fresh, Mode: opts.Mode}).SetHeaders(w.Header())
		w.Header().Set("Content-Type", "application/x-gzip")
		if r.Method != http.MethodHead {
			h.sendSnapshot(w, download, snap, fresh.LastContact)
		}
	})}, nil
}

// sendSnapshot streams an archive of a state that was current age ago. On failure it aborts the connection, so that a
// partial archive cannot pass for a complete one.
func (h *handlers) sendSnapshot(w http.ResponseWriter, r *http.Request, snap *state.Snapshot, age time.Duration) {
	about := h.Snapshots.About()
	about.Created = time.Now()
	if age > 0 {
		about.Current = about.Created.Add(-age)
	}
	_, err := archive.Write(endpoint.StreamWriter(w), snap, about)
	if err == nil {
		return
	}
	if r.Context().Err() == nil {
		h.Log.Error("snapshot was not sent", "error", err)
	}
	panic(http.ErrAbortHandler)
}

// maxSnapshotBytes is the largest archive that is accepted. The state is text, so its archive is smaller than the state
// itself.
const maxSnapshotBytes = archive.MaxStateBytes

// putSnapshot restores the cluster's state from the archive in the body.
func (h *handlers) putSnapshot(r *endpoint.Request) (endpoint.Response, error) {
	switch {
	case h.Snapshots == nil:
		return endpoint.Response{}, errNoSnapshots
	case r.ContentLength > maxSnapshotBytes:
		return endpoint.Response{}, snapshotTooLarge(maxSnapshotBytes)
	}
	r.ClearWriteDeadline()
	return endpoint.Response{Blocked: true, Handler: http.HandlerFunc(func(w http.ResponseWriter, upload *http.Request) {
		warnings, err := h.restoreFrom(upload.Context(), endpoint.StreamBody(w, upload.Body), r.UnfilteredSnapshot)
		if upload.Context().Err() != nil {
			err = endpoint.ErrClientGone
		}
		r.Finish(w, strings.Join(warnings, "\n"), err)
	})}, nil
}

// restoreFrom receives an archive and verifies all of it before it touches the state. It returns warnings for the
// operator, of one line each.
func (h *handlers) restoreFrom(ctx context.Context, body io.Reader, current func() *state.Snapshot) (warnings []string, err error) {
	file, err := spool(h.Snapshots.Spool(), body, maxSnapshotBytes)
	if err != nil {
		return nil, err
	}
	defer file.Close() // the file is already unlinked, so a close error loses nothing
	meta, err := archive.Verify(file, nil)
	if err != nil {
		return nil, archiveError(err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	_, state, err := archive.Open(file)
	if err != nil {
		return nil, archiveError(err)
	}
	ctx, cancel := context.WithTimeout(ctx, api.RestoreTimeout)
	defer cancel()
	before, _ := current().Holds()
	holders := holdersOfRoles(current())
	tokens := current().ACL()
	if err := h.Snapshots.Restore(ctx, state); err != nil {
		return nil, err
	}
	h.Log.Warn("the state was replaced by a snapshot", "index", meta.Index, "created", meta.Created, "datacenter", meta.Datacenter, "node", meta.Node)
	if meta.Datacenter != "" && !catalog.EqualFold(meta.Datacenter, h.Datacenter) {
		warnings = append(warnings, fmt.Sprintf("the snapshot is from datacenter %s, and was restored into %s; nodes without an agent here count as failed, and are removed after ten minutes", meta.Datacenter, h.Datacenter))
		h.Log.Warn("the snapshot is from another datacenter", "snapshot", meta.Datacenter, "here", h.Datacenter)
	}
	after, _ := current().Holds()
	warnings = append(warnings, changedHolds(before, after)...)
	warnings = append(warnings, movedRoles(holders, holdersOfRoles(current()))...)
	return append(warnings, revivedTokens(tokens, current().ACL(), h.Datacenter, time.Now())...), nil
}

// holdersOfRoles describes the instance that has each exclusive tag, by TAG.SERVICE.
func holdersOfRoles(snap *state.Snapshot) map[string]string {
	holders := map[string]string{}
	for i := range snap.Instances {
		for _, rule := range i.TagRules {
			if rule.Exclusive && i.HasTag(rule.Tag) {
				holders[catalog.Fold(rule.Tag+"."+i.Name)] = i.ID + " on " + i.Node
			}
		}
	}
	return holders
}

// movedRoles names the roles that a restore has given to a former holder. That keeps the role while it claims it.
func movedRoles(before, after map[string]string) (lines []string) {
	for role, was := range before {
		if is := after[role]; is != "" && is != was {
			lines = append(lines, fmt.Sprintf("the restore has moved the role %s from %s to %s", role, was, is))
		}
	}
	slices.Sort(lines)
	return lines
}

// changedHolds describes what a restore has done to the holds. It gives the reason and the end, so that the operator can
// set a hold again.
func changedHolds(before, after []*catalog.Hold) (lines []string) {
	lacks := func(holds []*catalog.Hold, h *catalog.Hold) bool {
		return !slices.ContainsFunc(holds, func(o *catalog.Hold) bool { return o.ID == h.ID && o.Until.Equal(h.Until) })
	}
	for _, h := range before {
		if lacks(after, h) {
			lines = append(lines, "the restore has dropped the hold on "+describeHold(h))
		}
	}
	for _, h := range after {
		if lacks(before, h) {
			lines = append(lines, "the restore has brought back the hold on "+describeHold(h))
		}
	}
	return lines
}

func describeHold(h *catalog.Hold) string {
	text := h.ID
	if !h.Until.IsZero() {
		text += " until " + h.Until.UTC().Format(time.RFC3339)
	}
	if h.Reason != "" {
		text += ": " + h.Reason
	}
	return text
}

// archiveError blames the client for a bad archive, but not for a failing disk.
func archiveError(err error) error {
	if _, disk := errors.AsType[*fs.PathError](err); disk {
		return err
	}
	return catalog.Errorf(catalog.Invalid, "snapshot refused, nothing was changed: %w", err)
}

// spool copies the body into an unlinked file, so that nothing is left behind after a crash. It returns the file
// positioned at its start.
func spool(dir string, body io.Reader, limit int64) (_ *os.File, err error) {
	file, err := os.CreateTemp(dir, "muster-restore-*") // mode 0600
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, file.Close())
		}
	}()
	if err := os.Remove(file.Name()); err != nil {
		return nil, err
	}
	n, err := io.Copy(file, io.LimitReader(body, limit+1))
	if err != nil {
		if _, disk := errors.AsType[*fs.PathError](err); disk {
			return nil, err
		}
		return nil, catalog.Errorf(catalog.Invalid, "the snapshot did not arrive whole: %w", err)
	}
	if n > limit {
		return nil, snapshotTooLarge(limit)
	}
	_, err = file.Seek(0, io.SeekStart)
	return file, err
}

func snapshotTooLarge(limit int64) error {
	return catalog.Errorf(catalog.TooLarge, "snapshot is over the limit of %d bytes", limit)
}
