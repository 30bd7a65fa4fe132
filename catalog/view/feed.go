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

const (
	heartbeat = 500 * time.Millisecond
	// changePause and indexPause are how long a feed waits before it sends what came after a change, or after
	// news that the index moved without one, as it does all the time where keys are written.
	changePause = 5 * time.Millisecond
	indexPause  = 100 * time.Millisecond
	readyPause  = 50 * time.Millisecond // between two looks whether the source is ready

	stepsBytes = 256 << 10 // of commands in a message, unless one alone is longer
)

// feed is one call of Serve.
type feed struct {
	ctx      context.Context
	src      Source
	out      *sender
	changes  *state.ChangeLog
	at       uint64 // all up to it was sent
	told     *catalog.Datacenters
	toldKeys *zonekeys.Set
	payload  []byte
	sent     time.Time // when the last change went out
}

func newFeed(ctx context.Context, w io.Writer, src Source) *feed {
	return &feed{ctx: ctx, src: src, out: newSender(ctx, w)}
}

func (f *feed) run(since uint64) error {
	defer f.out.cutWithContext()()
	f.at = since
	err := f.feed()
	if f.ctx.Err() != nil && !errors.Is(err, ErrUnread) { // a stream that is cut ends its context too
		return nil
	}
	return err
}

// feed returns an error, sooner or later.
func (f *feed) feed() error {
	if err := f.out.begin(); err != nil {
		return err
	}
	if err := f.greet(); err != nil {
		return err
	}
	f.changes = f.src.State.Changes()
	if f.at > 0 {
		return f.follow(f.digests() && f.at < f.changes.Snapshot().Index) // the greeting could not bring a digest
	}
	if err := f.load(); err != nil {
		return err
	}
	return f.follow(true)
}

// greet sends heartbeats until one has said that the source is ready.
func (f *feed) greet() error {
	again := time.NewTicker(heartbeat)
	defer again.Stop()
	look := time.NewTicker(readyPause)
	defer look.Stop()
	for {
		if ready, err := f.status(f.greeted(), f.src.State.Changes().Snapshot()); ready || err != nil {
			return err
		}
		for due := false; !due; {
			select {
			case <-f.ctx.Done():
				return f.ctx.Err()
			case <-again.C:
				due = true
			case <-look.C:
				due = f.src.Ready()
			}
		}
	}
}

// follow sends what happens. The first heartbeat may be due at once.
func (f *feed) follow(due bool) error {
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	var resting <-chan time.Time // fires when the index alone is news again
	for {
		current := f.current() // of no more than what is sent below
		due = due || f.datacenters() != f.told
		changed := f.changes.Changed()
		list, head, ok := f.changes.Follow(f.at)
		list = state.ForLevel(list, f.src.Level)
		switch {
		case !ok || slices.ContainsFunc(list, overlong):
			if err := f.load(); err != nil {
				return err
			}
			due = true
			continue
		case len(list) > 0:
			if delay := changePause - time.Since(f.sent); delay > 0 { // other changes may come meanwhile, and go along
				if err := wait.Sleep(f.ctx, delay); err != nil {
					return err
				}
				f.sent = time.Time{}
				continue
			}
			if err := f.steps(list, head); err != nil {
				return err
			}
			f.sent = time.Now()
		case head.Index > f.at && (due || resting == nil):
			if err := f.steps(nil, head); err != nil {
				return err
			}
			resting = time.After(indexPause)
		}
		if due {
			if _, err := f.status(current, head); err != nil {
				return err
			}
		}
		var moved <-chan struct{}
		if resting == nil {
			moved = f.src.State.Reached(f.at + 1)
		}
		due = false
		select {
		case <-f.ctx.Done():
			return f.ctx.Err()
		case <-tick.C:
			due = true
			f.beat(tick)
		case <-changed:
		case <-moved:
		case <-resting:
			resting = nil
		}
	}
}

// beat is called at each heartbeat.
func (f *feed) beat(tick *time.Ticker) {
	tick.Reset(heartbeat) // after a late tick, the follower still gets a whole interval to acknowledge
	if f.src.Beat != nil {
		f.src.Beat()
	}
}

// greeted returns since when a new follower's rows were current. Nobody knows it if they are older than the steps that are kept.
func (f *feed) greeted() time.Time {
	if _, _, ok := f.src.State.Changes().Since(f.at); f.at > 0 && !ok {
		return time.Now().Add(-unknownAge)
	}
	return f.current()
}

// current returns when the source's rows were last known to be current.
func (f *feed) current() time.Time { return time.Now().Add(-f.src.Age()) }

// status sends a heartbeat, and returns whether it said that the source is ready. What stands at f.at was current at a time.
// If the follower is at the index of the source's rows, their digest goes along.
func (f *feed) status(current time.Time, now *state.Snapshot) (ready bool, err error) {
	s := status{sent: f.at, index: now.Index, age: time.Since(current), ready: f.src.Ready(), lineage: now.Lineage(), leader: f.src.Leader()}
	if d := f.datacenters(); s.ready && d != f.told { // a state that is being loaded may have an old one
		if s.datacenters, err = json.Marshal(d); err != nil {
			return false, err
		}
		f.told = d
	}
	if f.src.Level >= firstTold {
		s.serial, s.tellsSerial = now.ZoneSerial()
		if keys := now.ZoneKeySet(); s.ready && s.tellsSerial && keys != f.toldKeys {
			if s.zoneKeys, err = json.Marshal(keys.Redact()); err != nil {
				return false, err
			}
			f.toldKeys = keys
		}
	}
	for level := firstTold; level <= f.src.Level; level++ {
		s.changed = append(s.changed, now.ChangedIndex(level))
	}
	k, b := kindStatus, f.payload[:0]
	if f.digests() && f.at == now.Index {
		k, b = kindDigest, digest{f.src.Level, now.FeedDigest(f.src.Level)}.append(b)
	}
	f.payload = s.append(b)
	return s.ready, f.out.send(k, f.payload)
}

// digests reports whether the follower can compare our digests with its own.
func (f *feed) digests() bool { return f.src.Digests == state.DigestVersion }

// forgetsLevel reports whether the follower is of the release dd41eac: the first one that replies, and the last one without digests.
func (f *feed) forgetsLevel() bool { return f.src.Replies != nil && f.src.Digests == 0 }

func (f *feed) datacenters() *catalog.Datacenters {
	if f.src.Datacenters == nil {
		return nil
	}
	return f.src.Datacenters()
}

// overlong reports whether a step is too long for a message. A transaction can be, because each of its checks repeats the tags of its service.
func overlong(c *state.Change) bool {
	data, _ := c.Encode() // steps reports the error
	return len(data) > maxMessageBytes-1<<10
}

// steps sends the steps that lead from f.at to the rows of head.
func (f *feed) steps(list []*state.Change, head *state.Snapshot) (err error) {
	if f.forgetsLevel() {
		for i, c := range list {
			if list[i], err = c.WithLevel(head.Lineage()); err != nil {
				return err
			}
		}
	}
	for {
		// What one message has no room for goes into the next; its end is that of its last step.
		end, n, size := head.Index, len(list), 0
		for i, c := range list {
			data, err := c.Encode()
			if err != nil {
				return err
			}
			if size += len(data); size > stepsBytes && i > 0 {
				end, n = list[i-1].Index, i
				break
			}
		}
		b := appendSteps(f.payload[:0], f.at, end)
		for _, c := range list[:n] {
			data, err := c.Encode()
			if err != nil {
				return err
			}
			b = appendStep(b, c.Index, data)
		}
		f.payload = b
		if err := f.out.send(kindSteps, b); err != nil {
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
