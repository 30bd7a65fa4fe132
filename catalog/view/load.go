package view

import (
	"encoding/binary"
	"time"

	"muster/catalog/state"
)

// load brings the follower to our rows, when it is its turn: by all of them, or by what differs from its copy.
// Unless they are of this moment they are not called current before what followed is sent too.
func (f *feed) load() error {
	turn := f.src.Loads.enter(f.src.Copy || f.at > 0)
	defer turn.end()
	if err := f.await(turn); err != nil {
		return err
	}
	if f.src.Loading != nil {
		f.src.Loading(true)
		defer f.src.Loading(false)
	}
	var copied *ranges
	if f.src.Copy && f.src.Replies != nil {
		var err error
		if copied, err = f.askForRanges(); err != nil {
			return err
		}
	}
	f.changes = f.src.State.Changes()
	rows := f.changes.RowsForLevel(f.src.Level)
	defer rows.Close()
	send := func(p state.Chunk) error { return f.out.send(kindSnapshotChunk, p.Data) }
	if copied != nil && len(copied.sums) > 0 {
		has, err := f.compare(copied, rows)
		if err != nil {
			return err
		}
		send = (&patcher{out: f.out, has: has}).send
	}
	f.payload = binary.BigEndian.AppendUint64(f.payload[:0], rows.Index)
	if err := f.out.send(kindSnapshotBegin, f.payload); err != nil {
		return err
	}
	if err := rows.Each(send); err != nil {
		return err
	}
	f.at, f.src.Copy = rows.Index, true
	return f.out.send(kindSnapshotEnd, nil)
}

// await waits for the follower's turn and tells it so.
func (f *feed) await(turn *load) error {
	select {
	case <-turn.turn:
		return nil
	default:
	}
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	for {
		if err := f.queued(); err != nil {
			return err
		}
		select {
		case <-turn.turn:
			return nil
		case <-f.ctx.Done():
			return f.ctx.Err()
		case <-tick.C:
			f.beat(tick)
		}
	}
}

// queued tells the follower that it waits for its turn. Older versions know only a source that is not ready, and look for another one after a while.
func (f *feed) queued() error {
	if f.src.Replies != nil {
		return f.out.send(kindQueued, nil)
	}
	now := f.src.State.Changes().Snapshot()
	s := status{sent: f.at, index: now.Index, age: unknownAge, lineage: now.Lineage(), leader: f.src.Leader()}
	f.payload = s.append(f.payload[:0])
	return f.out.send(kindStatus, f.payload)
}
