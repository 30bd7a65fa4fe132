package view

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
)

// Source is a state that others follow: a server's, or another View's. Its functions may be called from any goroutine
// and must not block.
type Source struct {
	State  *state.State
	Age    func() time.Duration // time since the state was last known to be current; 0 on a leader
	Leader func() string        // host:port; "" if none
	// Ready reports whether the state is loaded. Until then followers wait and get no rows.
	Ready func() bool
	// Datacenters returns the replicated list of datacenters. It may be nil or return nil.
	Datacenters func() *catalog.Datacenters
	// Level is the highest [catalog.Level] whose rows the follower understands. It gets no later ones.
	Level int
	// Digests is the follower's [state.DigestVersion], or 0. It gets digests if that matches ours.
	Digests int

	// Replies carries the follower's checksums. Close must interrupt a Read. It is nil for older releases.
	Replies io.ReadCloser
	// Copy means that the follower has rows to diff against.
	Copy bool
	// Loads, if not nil, limits how many followers load a snapshot at the same time.
	Loads *Loads
	// Loading, if not nil, is called before and after a snapshot is sent. The follower is then busy and may not read.
	Loading func(begins bool)
}

// ErrUnread ends a feed whose follower has not read for 10 s.
var ErrUnread = errors.New("the follower does not read")

// Serve feeds one follower until ctx ends, which is no error, or w fails. It sends the changes after since if the
// source has them all. Otherwise, or if since is 0, it sends a snapshot first. A change on an idle feed is sent
// immediately, and further ones in batches 5 ms apart.
//
// Serve uses SetWriteDeadline and Flush if w or its http.ResponseController supports them. A follower that stops
// reading hits the deadline, and Serve returns ErrUnread.
func Serve(ctx context.Context, w io.Writer, src Source, since uint64) error {
	return newFeed(ctx, w, src).run(since)
}

const (
	heartbeat = 500 * time.Millisecond
	// A feed waits changePause after a change, to batch the following ones. It waits indexPause after an index advance
	// without a change, which every KV write causes.
	changePause = 5 * time.Millisecond
	indexPause  = 100 * time.Millisecond
	readyPause  = 50 * time.Millisecond // between polls of Source.Ready

	batchBytes = 256 << 10 // commands per message, unless a single one is longer
)

// feed is the state of one Serve call.
type feed struct {
	ctx             context.Context
	src             Source
	out             *sender
	changes         *state.ChangeLog
	at              uint64 // everything up to this index was sent
	sentDatacenters *catalog.Datacenters
	sentKeys        *zonekeys.Set
	payload         []byte
	sent            time.Time // when the last change was sent
}

func newFeed(ctx context.Context, w io.Writer, src Source) *feed {
	return &feed{ctx: ctx, src: src, out: newSender(ctx, w)}
}

func (f *feed) run(since uint64) error {
	defer f.out.cutWithContext()()
	f.at = since
	err := f.feed()
	if f.ctx.Err() != nil && !errors.Is(err, ErrUnread) { // a cut stream also ends its context
		return nil
	}
	return err
}

// feed runs until it fails. It never returns nil.
func (f *feed) feed() error {
	if err := f.out.begin(); err != nil {
		return err
	}
	if err := f.greet(); err != nil {
		return err
	}
	f.changes = f.src.State.Changes()
	if f.at > 0 {
		return f.follow(f.digests() && f.at < f.changes.Snapshot().Index) // the first status could not carry a digest
	}
	if err := f.load(); err != nil {
		return err
	}
	return f.follow(true)
}

// greet sends heartbeats until one reports that the source is ready.
func (f *feed) greet() error {
	again := time.NewTicker(heartbeat)
	defer again.Stop()
	poll := time.NewTicker(readyPause)
	defer poll.Stop()
	for {
		if ready, err := f.status(f.initialFreshness(), f.src.State.Changes().Snapshot()); ready || err != nil {
			return err
		}
		for due := false; !due; {
			select {
			case <-f.ctx.Done():
				return f.ctx.Err()
			case <-again.C:
				due = true
			case <-poll.C:
				due = f.src.Ready()
			}
		}
	}
}

// follow streams changes and heartbeats. With due, the first heartbeat is sent immediately.
func (f *feed) follow(due bool) error {
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	var indexDelay <-chan time.Time // fires when a bare index advance may be sent again
	for {
		current := f.current() // read first, so that it claims no more than is sent below
		due = due || f.datacenters() != f.sentDatacenters
		changed := f.changes.Changed()
		list, head, ok := f.changes.Follow(f.at)
		list = state.ForLevel(list, f.src.Level)
		switch {
		case !ok || slices.ContainsFunc(list, tooLong):
			if err := f.load(); err != nil {
				return err
			}
			due = true
			continue
		case len(list) > 0:
			if delay := changePause - time.Since(f.sent); delay > 0 { // batch the changes that arrive meanwhile
				if err := wait.Sleep(f.ctx, delay); err != nil {
					return err
				}
				f.sent = time.Time{}
				continue
			}
			if err := f.sendChanges(list, head); err != nil {
				return err
			}
			f.sent = time.Now()
		case head.Index > f.at && (due || indexDelay == nil):
			if err := f.sendChanges(nil, head); err != nil {
				return err
			}
			indexDelay = time.After(indexPause)
		}
		if due {
			if _, err := f.status(current, head); err != nil {
				return err
			}
		}
		var moved <-chan struct{}
		if indexDelay == nil {
			moved = f.src.State.Reached(f.at + 1)
		}
		due = false
		select {
		case <-f.ctx.Done():
			return f.ctx.Err()
		case <-tick.C:
			due = true
		case <-changed:
		case <-moved:
		case <-indexDelay:
			indexDelay = nil
		}
	}
}

// initialFreshness returns when a new follower's rows were last current. That is unknown if they are older than the
// change log.
func (f *feed) initialFreshness() time.Time {
	if _, _, ok := f.src.State.Changes().Since(f.at); f.at > 0 && !ok {
		return time.Now().Add(-unknownAge)
	}
	return f.current()
}

// current returns when the source's rows were last known to be current.
func (f *feed) current() time.Time { return time.Now().Add(-f.src.Age()) }

// status sends a heartbeat and returns whether it reported the source as ready. current is when the rows at f.at were
// current. A follower at the source's index also gets the digest.
func (f *feed) status(current time.Time, now *state.Snapshot) (ready bool, err error) {
	s := status{sent: f.at, index: now.Index, age: time.Since(current), ready: f.src.Ready(), lineage: now.Lineage(), leader: f.src.Leader()}
	if d := f.datacenters(); s.ready && d != f.sentDatacenters { // a state that is still loading may have an outdated list
		if s.datacenters, err = json.Marshal(d); err != nil {
			return false, err
		}
		f.sentDatacenters = d
	}
	if f.src.Level >= firstFeedLevel {
		s.serial, s.hasSerial = now.ZoneSerial()
		if keys := now.ZoneKeySet(); s.ready && s.hasSerial && keys != f.sentKeys {
			if s.zoneKeys, err = json.Marshal(keys.Redact()); err != nil {
				return false, err
			}
			f.sentKeys = keys
		}
	}
	for level := firstFeedLevel; level <= min(f.src.Level, serialLevel); level++ {
		s.changed = append(s.changed, now.ChangedIndex(level))
	}
	k, b := kindStatus, f.payload[:0]
	if f.digests() && f.at == now.Index {
		k, b = kindDigest, digest{f.src.Level, now.FeedDigest(f.src.Level)}.append(b)
	}
	f.payload = s.append(b)
	return s.ready, f.out.send(k, f.payload)
}

// digests reports whether the follower uses our digest version.
func (f *feed) digests() bool { return f.src.Digests == state.DigestVersion }

// forgetsLevel reports whether the follower is of release dd41eac, the only one that replies but has no digests.
func (f *feed) forgetsLevel() bool { return f.src.Replies != nil && f.src.Digests == 0 }

func (f *feed) datacenters() *catalog.Datacenters {
	if f.src.Datacenters == nil {
		return nil
	}
	return f.src.Datacenters()
}

// tooLong reports whether a change exceeds a message. A transaction can, because each of its checks repeats its
// service's tags.
func tooLong(c *state.Change) bool {
	data, _ := c.Encode() // sendChanges reports the error
	return len(data) > maxMessageBytes-1<<10
}

// sendChanges sends the changes from f.at to head.
func (f *feed) sendChanges(list []*state.Change, head *state.Snapshot) (err error) {
	if f.forgetsLevel() {
		for i, c := range list {
			if list[i], err = c.WithLevel(head.Lineage()); err != nil {
				return err
			}
		}
	}
	for {
		// Changes that do not fit go into the next message. This one then ends at its last change.
		end, n, size := head.Index, len(list), 0
		for i, c := range list {
			data, err := c.Encode()
			if err != nil {
				return err
			}
			if size += len(data); size > batchBytes && i > 0 {
				end, n = list[i-1].Index, i
				break
			}
		}
		b := appendChangesHead(f.payload[:0], f.at, end)
		for _, c := range list[:n] {
			data, err := c.Encode()
			if err != nil {
				return err
			}
			b = appendChange(b, c.Index, data)
		}
		f.payload = b
		if err := f.out.send(kindChanges, b); err != nil {
			return err
		}
		if cap(b) > keptBytes {
			f.payload = nil
		}
		f.at, list = end, list[n:]
		if len(list) == 0 {
			return nil
		}
	}
}
