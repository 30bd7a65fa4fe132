package view

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

// ownRows returns our rows as a source may ask for them.
func (s *stream) ownRows() (*copied, error) {
	if s.own == nil {
		began := time.Now()
		own, err := compared(s.view.state.Snapshot())
		if err != nil {
			return nil, err
		}
		s.own = own
		s.view.cfg.Logger.Debug("catalog summed, to load what differs", "rows", len(own.sums)/sumBytes, "took", time.Since(began))
	}
	return s.own, nil
}

// compare tells the source what rows we have.
func (s *stream) compare(question []byte, to io.Writer) error {
	var reply []byte
	if s.view.holdsRows() && !s.whole {
		own, err := s.ownRows()
		if err != nil {
			return err
		}
		if reply, err = own.answer(question); err != nil {
			return err
		}
	}
	return newSender(s.ctx, to).send(kindSums, reply)
}

// queued takes note that the source lets others load first. The time can be used.
func (s *stream) queued() error {
	s.useful = time.Now()
	if s.own != nil || !s.view.holdsRows() || s.whole {
		return nil
	}
	s.view.cfg.Logger.Info("catalog updates wait until the server has sent others theirs", "server", s.server, "index", s.view.state.Applied())
	_, err := s.ownRows()
	return err
}

// snapshot reads a snapshot and puts it in the place of what we have.
func (s *stream) snapshot(payload []byte, in *frames) error {
	if !s.ready || len(payload) < 8 {
		return fmt.Errorf("%w: a snapshot of a server that is not ready, or without index", errInvalid)
	}
	index := binary.BigEndian.Uint64(payload)
	began, before := time.Now(), s.view.state.Applied()
	chunks := &chunkReader{in: in, log: s.view.cfg.Logger, told: began, own: s.own}
	if s.own != nil {
		s.own.open()
		defer s.own.stop()
		s.own = nil
	}
	all := bufio.NewReaderSize(chunks, 64<<10) // Restore reads from this very one
	if err := s.view.state.Restore(all); err != nil {
		if chunks.own != nil && chunks.err == nil {
			s.whole = true
			return fmt.Errorf("%w: what differed from our rows: %w", errResync, err)
		}
		return err
	}
	if rest, err := io.Copy(io.Discard, all); err != nil || rest > 0 || s.view.state.Applied() != index {
		s.whole = chunks.own != nil
		return errors.Join(errResync, err, fmt.Errorf("%w: a snapshot of index %d has index %d, and %d bytes follow it",
			errInvalid, index, s.view.state.Applied(), rest))
	}
	s.has, s.resync, s.whole, s.foreign = true, false, false, false
	s.arrive(index)
	s.view.setDifference(nil)
	counts := s.view.state.Snapshot().Counts()
	log := s.view.cfg.Logger.Info
	if s.view.replaced() && index < before {
		log = s.view.cfg.Logger.Warn // the cluster was restored or built anew
	}
	log("catalog received", "server", s.server, "index", index, "index_before", before, "nodes", counts.Nodes,
		"instances", counts.Instances, "bytes", chunks.total, "took", time.Since(began).Round(time.Millisecond))
	return nil
}
