package view

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
)

const (
	saveEvery = 5 * time.Second
	// saveShare bounds the time spent on saving large copies that change all the time: to one part of so many.
	saveShare = 400
	// movesEvery is how often rows are saved of which only distances between nodes have changed. In a large cluster some always do.
	movesEvery = 2 * time.Minute
	seenEvery  = 30 * time.Second
)

// saver keeps the copy on disk.
type saver struct {
	view *View
	path string

	saved    uint64    // revision of the rows on disk
	savedAt  time.Time // when they got there
	label    label     // on disk; Rows is 0 while no rows are
	next     time.Time // rows are not saved before
	troubled bool      // the last save failed, and it was told
}

func newSaver(v *View) *saver { return &saver{view: v, path: v.cfg.File} }

func (s *saver) seenPath() string { return s.path + ".seen" }

// run saves from time to time until ctx ends.
func (s *saver) run(ctx context.Context) {
	tick := time.NewTicker(saveEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		began := time.Now()
		if began.Before(s.next) {
			continue
		}
		s.save(false)
		s.next = began.Add(saveShare * time.Since(began))
	}
}

// save brings the disk up to date: the rows if they changed, or else the time at which
// they were current, if that is long ago or nothing will be saved after this.
func (s *saver) save(last bool) {
	v := s.view
	v.mu.Lock()
	revision, answers, current := v.standing.revisions, v.standing.answers, v.standing.current
	v.mu.Unlock()
	if current.IsZero() {
		return // no server has spoken: the disk knows better
	}
	if revision != s.saved && answers <= s.saved && time.Since(s.savedAt) < movesEvery && !last {
		return // a newer label would claim that the distances on disk are those of its index
	}
	// Read after the time: they may be newer than it says, but not older.
	rows := v.state.Changes().Snapshot()
	var err error
	switch l := (label{Datacenter: v.cfg.Datacenter, Rows: s.label.Rows, Index: rows.Index, Current: current.Round(0).UTC(), ZoneKeys: v.ZoneKeys().Redact(), Exact: true}); {
	case revision != s.saved || s.label.Rows == 0:
		l.Rows = max(time.Now().UnixNano(), s.label.Rows+1)
		if err = atomicfile.ReplaceBy(s.path, func(w io.Writer) error { return writeCopy(w, l, rows) }); err == nil {
			s.saved, s.savedAt, s.label = revision, time.Now(), l
		}
	case l.Current.Sub(s.label.Current) >= seenEvery, last && l.Current.After(s.label.Current):
		if err = atomicfile.ReplaceBy(s.seenPath(), l.write); err == nil {
			s.label = l
		}
	}
	if err != nil && !s.troubled {
		v.cfg.Logger.Error("catalog cannot be saved", "file", s.path, "error", err)
	}
	s.troubled = err != nil
}

// load takes the rows on disk for those of the view, if there are any. They are only a copy: without them the view waits for a server.
func (v *View) load() {
	s := v.saver
	state := state.NewFollower()
	l, err := s.read(state)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return
	case err != nil:
		atomicfile.GiveUp(v.cfg.Logger, s.path, "the copy of the catalog; a server sends it again, and DNS fails until then", err)
		return
	}
	v.state, s.label, v.inexact = state, l, !l.Exact
	v.zoneKeys.Store(l.ZoneKeys)
	now := time.Now()
	v.standing.has, v.standing.status.FromDisk = true, true
	v.standing.onDisk, v.standing.began = l.Current.Round(0), now
	if l.Current.After(now) {
		v.cfg.Logger.Warn("clock was set back since the catalog was saved, its age is not known",
			"file", s.path, "saved", l.Current, "now", now)
	}
	v.cfg.Logger.Info("catalog loaded from disk", "file", s.path, "index", l.Index, "age", v.standing.age().Round(time.Second))
}

// read reads the rows on disk, and their newest label.
func (s *saver) read(into *state.State) (label, error) {
	f, err := os.Open(s.path)
	if err != nil {
		return label{}, err
	}
	defer f.Close()
	l, err := readCopy(f, s.view.cfg.Datacenter, into)
	if err != nil {
		return l, err
	}
	seen, err := s.readSeen()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return l, nil
	case err != nil:
		atomicfile.GiveUp(s.view.cfg.Logger, s.seenPath(), "the time at which the copy of the catalog was last current; it may be newer than its age says", err)
		return l, nil
	case seen.Rows != l.Rows || seen.Index < l.Index:
		return l, nil // of rows that were replaced since
	}
	into.Advance(seen.Index)
	return seen, nil
}

// readSeen reads the newer label, which has a file of its own.
func (s *saver) readSeen() (label, error) {
	f, err := os.Open(s.seenPath())
	if err != nil {
		return label{}, err
	}
	defer f.Close()
	return readLabel(f)
}
