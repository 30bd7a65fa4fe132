package workload

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// hold is a period in which a client believes that it holds a lock. Times are nanoseconds on the run's clock.
type hold struct {
	by        *lockSession
	key       string
	lockIndex lockIndex
	from      int64 // when it learned that it holds the lock
	end       ending
	endedAt   int64 // when it sent the release or destroy request

	// What was known of the session when the hold ended.
	renewed, seen int64
}

// lockIndex distinguishes the holders of a key. It includes the create index, because a deleted key's lock index
// restarts.
type lockIndex struct{ create, lock uint64 }

func (s lockIndex) compare(o lockIndex) int {
	return cmp.Or(cmp.Compare(s.create, o.create), cmp.Compare(s.lock, o.lock))
}

// ending is how a hold ended.
type ending string

const (
	released  ending = "released"
	destroyed ending = "destroyed"
	silent    ending = "silent" // the client abandoned its session
	ended     ending = "ended"  // the client was told that its session is gone
)

// lockSession is a session as its client knows it.
type lockSession struct {
	id      string
	client  int
	ttl     time.Duration
	delay   time.Duration
	checked bool  // it also ends when its node fails
	renewed int64 // when the last successful renewal was sent
	seen    int64 // when the last request was sent whose response proves that the session exists
}

// validUntil returns the earliest time at which the hold's session can end by itself. A session that depends on its
// node can end at any time, and a leader's response may be as old as its lease.
func (h *hold) validUntil(lease time.Duration) int64 {
	if h.by.checked {
		return h.seen - lease.Nanoseconds()
	}
	return h.renewed + h.by.ttl.Nanoseconds()
}

// held returns until when the client certainly holds the lock, and until when no other client may acquire it.
func (h *hold) held(lease time.Duration) (held, kept int64) {
	held = h.validUntil(lease)
	kept = held + h.by.delay.Nanoseconds()
	switch h.end {
	case released:
		return min(held, h.endedAt), min(kept, h.endedAt)
	case destroyed:
		held = min(held, h.endedAt)
		return held, held + h.by.delay.Nanoseconds()
	}
	return held, kept
}

func (h *hold) String() string {
	return fmt.Sprintf("%s %+v of client %d (delay %v, checked %t) from %v, renewed %v, seen %v, %s %v", h.key, h.lockIndex, h.by.client, h.by.delay, h.by.checked,
		time.Duration(h.from), time.Duration(h.renewed), time.Duration(h.seen), h.end, time.Duration(h.endedAt))
}

// lockRead is the result of a consistent read of a key.
type lockRead struct {
	key       string
	lockIndex lockIndex // zero: the key is not there
	session   string    // "": not locked
	call, ret int64
}

// lockRecord is what clients saw of locks.
type lockRecord struct {
	holds      []*hold
	reads      []*lockRead
	early      []string // sessions that ended too early
	unexpected []string // responses that no client should get
}

// violations returns the violations by checker: index, overlap, sight, early.
func (h *lockRecord) violations(lease time.Duration) map[string][]string {
	out := map[string][]string{"index": h.sharedIndexes(), "early": h.early}
	out["index"] = append(out["index"], h.regressedIndexes()...)
	byKey := map[string][]*hold{}
	for _, o := range h.holds {
		byKey[o.key] = append(byKey[o.key], o)
	}
	for _, holds := range byKey {
		out["overlap"] = append(out["overlap"], overlaps(holds, lease)...)
	}
	for _, s := range h.reads {
		for _, o := range byKey[s.key] {
			if held, _ := o.held(lease); s.call >= o.from && s.ret < held && (s.session != o.by.id || s.lockIndex != o.lockIndex) {
				out["sight"] = append(out["sight"], fmt.Sprintf("read %+v of %q at %v while it was held: %s", s.lockIndex, s.session, time.Duration(s.ret), o))
			}
		}
	}
	return out
}

// sharedIndexes finds holds that share a lock index, even of the same session.
func (h *lockRecord) sharedIndexes() (out []string) {
	type place struct {
		key string
		lockIndex
	}
	first, holder := map[place]*hold{}, map[place]string{}
	for _, o := range h.holds {
		at := place{o.key, o.lockIndex}
		if was := first[at]; was != nil {
			out = append(out, fmt.Sprintf("two holds at one lock index: %s; %s", was, o))
		}
		first[at], holder[at] = o, o.by.id
	}
	for _, s := range h.reads {
		at := place{s.key, s.lockIndex}
		if was, ok := holder[at]; ok && s.session != "" && was != s.session {
			out = append(out, fmt.Sprintf("%s at %+v was held by %s, and by %s", s.key, s.lockIndex, was, s.session))
		} else if s.session != "" {
			holder[at] = s.session
		}
	}
	return out
}

// regressedIndexes finds reads that return a lower lock index than a read that completed earlier.
func (h *lockRecord) regressedIndexes() (out []string) {
	byCall := slices.SortedFunc(slices.Values(h.reads), func(a, b *lockRead) int { return cmp.Compare(a.call, b.call) })
	byRet := slices.SortedFunc(slices.Values(h.reads), func(a, b *lockRead) int { return cmp.Compare(a.ret, b.ret) })
	highest := map[string]lockIndex{}
	for _, s := range byCall {
		for len(byRet) > 0 && byRet[0].ret < s.call {
			if past := byRet[0]; past.lockIndex.compare(highest[past.key]) > 0 {
				highest[past.key] = past.lockIndex
			}
			byRet = byRet[1:]
		}
		if s.lockIndex != (lockIndex{}) && s.lockIndex.compare(highest[s.key]) < 0 {
			out = append(out, fmt.Sprintf("%s at %+v behind %+v", s.key, s.lockIndex, highest[s.key]))
		}
	}
	return out
}

// overlaps finds holds of one key that begin while another hold or its lock delay lasts.
func overlaps(holds []*hold, lease time.Duration) (out []string) {
	slices.SortFunc(holds, func(a, b *hold) int { return cmp.Compare(a.from, b.from) })
	var longest *hold
	until := int64(0)
	for _, o := range holds {
		if longest != nil && o.from < until {
			out = append(out, fmt.Sprintf("two hold a lock at once: %s; %s", longest, o))
		}
		if _, kept := o.held(lease); longest == nil || kept > until {
			longest, until = o, kept
		}
	}
	return out
}
