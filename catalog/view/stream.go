package view

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
)

const (
	// basePatience is how long a feed is kept that makes our rows no more current. Each such
	// feed doubles it: if all servers are like this, there is no point in going round.
	basePatience = 3 * time.Second
	maxPatience  = time.Minute
	// staleSource is the age of a server's rows beyond which another one is tried.
	staleSource = 5 * time.Second
)

// errResync marks why the rows must come anew, as a snapshot.
var errResync = errors.New("the copy must be fetched anew")

// errUseless ends a stream that is of no use; another server may be better.
var errUseless = errors.New("the server's own state is not current")

// stream is the feed that a View is at, and what is remembered from one to the next.
type stream struct {
	view     *View
	resync   bool          // ask for a snapshot
	whole    bool          // ask for all of it: what differed from our rows made no good ones
	patience time.Duration // with feeds that are not current
	reached  time.Time     // when our index last moved
	lost     *loss         // why there is no feed that works, or nil
	repairs  repairs

	// Of the present feed:
	server  string
	resumed bool      // it was asked for what follows our rows
	at      uint64    // index that the feed has led us to; 0 before a snapshot that was asked for
	has     bool      // our rows are those at that index
	ready   bool      // the server said so: its rows count
	foreign bool      // the server's lineage is not ours
	useful  time.Time // when the feed last told that we are current
	ctx     context.Context
	own     *copied // our rows, if the source may ask what of them differs
}

// run follows one feed to its end and returns why it ended.
func (s *stream) run(ctx context.Context) error {
	s.resumed = s.view.holdsRows() && !s.resync
	s.at, s.has = 0, s.resumed
	if s.has {
		s.at = s.view.state.Applied()
	}
	if s.reached.IsZero() {
		s.reached = time.Now()
	}
	s.ready, s.foreign, s.useful = false, false, time.Now()
	s.ctx, s.own = ctx, nil
	r, server, end, err := s.view.open(ctx, s.at, s.view.holdsRows() && !s.whole)
	if err != nil {
		return err
	}
	defer end()
	s.server = server
	in := newFrames(r)
	if err := in.begin(); err != nil {
		return err
	}
	for {
		k, payload, err := in.next()
		if err != nil {
			return err
		}
		if err := s.take(k, payload, in, r); err != nil {
			return err
		}
		if k == kindStatus || k == kindDigest || k == kindQueued {
			r.answer()
		}
	}
}

// take acts on one message.
func (s *stream) take(k kind, payload []byte, in *frames, reply io.Writer) error {
	switch k {
	case kindStatus:
		return s.status(payload, nil)
	case kindDigest:
		d, rest, err := parseDigest(payload)
		if err != nil {
			return err
		}
		return s.status(rest, &d)
	case kindSteps:
		return s.steps(payload)
	case kindSnapshotBegin:
		return s.snapshot(payload, in)
	case kindQueued:
		return s.queued()
	case kindCompare:
		return s.compare(payload, reply)
	}
	return fmt.Errorf("%w: a message of kind %d is out of place", errInvalid, k)
}

// status acts on a heartbeat, which may bring a digest.
func (s *stream) status(payload []byte, theirs *digest) error {
	m, err := parseStatus(payload)
	if err != nil {
		return err
	}
	s.view.connected(s.server, m.index)
	if m.sent != s.at {
		return fmt.Errorf("%w: the server believes us at %d, we are at %d", errInvalid, m.sent, s.at)
	}
	if err := s.datacenters(m); err != nil {
		return err
	}
	if err := s.zoneKeys(m); err != nil {
		return err
	}
	if m.ready && m.tellsSerial {
		s.view.serial.Store(toldSerial | uint64(m.serial))
	}
	s.ready = s.ready || m.ready
	if !m.ready || !s.has {
		return s.wait()
	}
	if ours := s.view.state.Snapshot().Lineage(); m.lineage != ours {
		// Once it may be a snapshot that is on its way, or a lineage that was just set.
		if s.foreign {
			return fmt.Errorf("%w: the server's lineage is %v, ours %v", errResync, m.lineage, ours)
		}
		s.foreign = true
		return nil
	}
	s.foreign = false
	current := time.Now().Add(-m.age)
	s.check(m, current, theirs)
	if err := s.repair(); err != nil {
		return err
	}
	if m.index < m.sent {
		return s.wait()
	}
	s.view.confirm(current, m.leader)
	if m.age > staleSource {
		return s.wait()
	}
	s.useful, s.patience = time.Now(), basePatience
	s.works()
	return nil
}

// datacenters takes over what a status says of datacenters. The first one of a server that is ready says all there is.
func (s *stream) datacenters(m status) error {
	if !m.ready || m.datacenters == nil && s.ready {
		return nil
	}
	var now *catalog.Datacenters
	if m.datacenters != nil {
		if err := json.Unmarshal(m.datacenters, &now); err != nil {
			return fmt.Errorf("%w: datacenters: %w", errInvalid, err)
		}
	}
	s.view.mu.Lock()
	defer s.view.mu.Unlock()
	s.view.standing.datacenters = now
	return nil
}

// zoneKeys takes over what a status says of the keys that sign the DNS zones. Likewise the first one says all there is.
func (s *stream) zoneKeys(m status) error {
	if !m.ready || m.zoneKeys == nil && s.ready {
		return nil
	}
	var now *zonekeys.Set
	if m.zoneKeys != nil {
		if err := json.Unmarshal(m.zoneKeys, &now); err != nil {
			return fmt.Errorf("%w: keys of the DNS zones: %w", errInvalid, err)
		}
	}
	// What was made of the same set, such as kept answers, stays good when another server tells it.
	if was := s.view.zoneKeys.Load(); !reflect.DeepEqual(was, now) {
		s.view.zoneKeys.Store(now)
	}
	return nil
}

// wait gives up on a feed that has been of no use for too long.
func (s *stream) wait() error {
	if time.Since(s.useful) <= s.patience {
		return nil
	}
	s.patience = min(2*s.patience, maxPatience)
	return errUseless
}

func (s *stream) steps(payload []byte) error {
	m, err := parseSteps(payload)
	if err != nil {
		return err
	}
	switch {
	case !s.has || !s.ready:
		return fmt.Errorf("%w: steps before there is anything to apply them to", errInvalid)
	case m.from != s.at:
		return fmt.Errorf("%w: steps from %d, we are at %d", errInvalid, m.from, s.at)
	case s.foreign:
		return fmt.Errorf("%w: the server's lineage is not ours", errResync)
	case len(m.list) == 0:
		return nil
	}
	for i, a := range s.view.state.ApplyAll(m.list) {
		if a.Err != nil {
			s.differs(fmt.Errorf("step %d, which the server applied, fails here: %w", m.list[i].Index, a.Err))
		}
	}
	s.arrive(m.to)
	if m.rows {
		s.view.changed(!slices.ContainsFunc(m.list, func(step state.LogEntry) bool {
			_, moves := step.Command.(*command.UpdateCoordinates)
			return step.Command != nil && !moves
		}))
		s.view.cfg.Metrics.Applied()
	}
	return s.repair()
}

func (s *stream) arrive(index uint64) { s.at, s.reached = index, time.Now() }
