package view

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"
)

// ownRows returns the local copy with its checksums.
func (s *stream) ownRows() (*localCopy, error) {
	if s.own == nil {
		began := time.Now()
		own, err := newLocalCopy(s.view.state.Snapshot())
		if err != nil {
			return nil, err
		}
		s.own = own
		s.view.cfg.Logger.Debug("catalog checksums computed for a diff", "rows", len(own.sums)/sumBytes, "took", time.Since(began))
	}
	return s.own, nil
}

// compare sends the source the checksums that it asks for.
func (s *stream) compare(question []byte, to io.Writer) error {
	var reply []byte
	if s.view.holdsRows() && !s.fullSnapshot {
		own, err := s.ownRows()
		if err != nil {
			return err
		}
		if reply, err = own.answer(question); err != nil {
			return err
		}
	}
	_, err := to.Write(appendMessage(nil, kindSums, reply)) // in one piece, because pulls share the connection
	return err
}

// queued handles a message that other followers load first. It uses the wait to compute checksums.
func (s *stream) queued() error {
	s.confirmedAt = time.Now()
	if s.own != nil || !s.view.holdsRows() || s.fullSnapshot {
		return nil
	}
	s.view.cfg.Logger.Info("catalog sync is queued behind other agents", "server", s.server, "index", s.view.state.Applied())
	_, err := s.ownRows()
	return err
}

// snapshot reads a snapshot and replaces the copy with it.
func (s *stream) snapshot(payload []byte, in *frames) error {
	if !s.ready || len(payload) < 8 {
		return fmt.Errorf("%w: a snapshot of a server that is not ready, or without index", errInvalid)
	}
	index := binary.BigEndian.Uint64(payload)
	began, before := time.Now(), s.view.state.Applied()
	chunks := &chunkReader{in: in, log: s.view.cfg.Logger, loggedAt: began, own: s.own}
	if s.own != nil {
		s.own.open()
		defer s.own.stop()
		s.own = nil
	}
	all := bufio.NewReaderSize(chunks, 64<<10) // large enough that Restore reuses it
	if err := s.view.state.Restore(all); err != nil {
		if chunks.own != nil && chunks.err == nil {
			s.fullSnapshot = true
			return fmt.Errorf("%w: applying the diff: %w", errResync, err)
		}
		return err
	}
	if rest, err := io.Copy(io.Discard, all); err != nil || rest > 0 || s.view.state.Applied() != index {
		s.fullSnapshot = chunks.own != nil
		return errors.Join(errResync, err, fmt.Errorf("%w: a snapshot of index %d has index %d, and %d bytes follow it",
			errInvalid, index, s.view.state.Applied(), rest))
	}
	s.has, s.resync, s.fullSnapshot, s.foreign = true, false, false, false
	s.at = index
	s.view.setDifference(nil)
	counts := s.view.state.Snapshot().Counts()
	log := s.view.cfg.Logger.Info
	if s.view.replaced(s.fieldLevel) && index < before {
		log = s.view.cfg.Logger.Warn // the cluster was restored or rebuilt
	}
	log("catalog received", "server", s.server, "index", index, "index_before", before, "nodes", counts.Nodes,
		"instances", counts.Instances, "bytes", chunks.total, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// progressInterval is how often a long snapshot logs its progress.
const progressInterval = 5 * time.Second

// chunkReader reads one snapshot from a feed.
type chunkReader struct {
	in       *frames
	log      *slog.Logger
	loggedAt time.Time // when progress was last logged
	total    int64     // bytes read
	rest     []byte
	patch    patch
	own      *localCopy // nil unless the source sends a diff
	ended    bool
	err      error // the feed's error
}

func (c *chunkReader) Read(b []byte) (int, error) {
	for len(c.rest) == 0 {
		if c.ended {
			return 0, io.EOF
		}
		var err error
		if c.rest, err = c.patch.read(c.own); err != nil {
			return 0, err
		} else if len(c.rest) > 0 {
			break
		}
		k, payload, err := c.in.next()
		switch {
		case err != nil:
			c.err = noEOF(err)
			return 0, c.err
		case k == kindSnapshotEnd:
			c.ended = true
		case k == kindSnapshotChunk, k == kindPatch:
			if c.total += int64(len(payload)); k == kindPatch {
				c.patch.rest = payload
			} else {
				c.rest = payload
			}
			if time.Since(c.loggedAt) >= progressInterval {
				c.loggedAt = time.Now()
				c.log.Info("receiving the catalog", "bytes", c.total)
			}
		default:
			return 0, fmt.Errorf("%w: a message of kind %d within a snapshot", errInvalid, k)
		}
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}
