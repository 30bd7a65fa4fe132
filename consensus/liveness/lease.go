package liveness

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
)

// Holder identifies the holder of a lease. It is a hash, so a list of leases reveals no node names.
type Holder uint64

// HolderOf returns the holder for a member's name and gossip address. With the address, an agent that has moved does
// not keep its old address alive.
func HolderOf(name, address string) Holder {
	sum := sha256.Sum256([]byte(name + "\x00" + address))
	return Holder(binary.BigEndian.Uint64(sum[:]))
}

// Leases lists the agents that one server feeds. Its field names are JSON keys.
type Leases struct {
	Version uint64   // equal for equal lists
	Holders []Holder `json:",omitempty"` // sorted; left out if the caller has this version
}

// LeaseTable holds the leases that one server has granted. The zero value is ready to use.
type LeaseTable struct {
	granted notify.Notifier

	mu     sync.Mutex
	ends   map[Holder]time.Time
	pruned time.Time // when Renew last dropped the leases that had ended
}

// Renew records that an agent has answered a heartbeat. Its lease outlives the connection, so an agent that switches
// servers is never without one.
func (t *LeaseTable) Renew(h Holder) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ends == nil {
		t.ends = map[Holder]time.Time{}
	}
	if now.Sub(t.pruned) >= leaseTime { // Await does so too, but nobody calls it while there is no leader
		t.pruned = now
		maps.DeleteFunc(t.ends, func(_ Holder, end time.Time) bool { return !end.After(now) })
	}
	if !t.ends[h].After(now) {
		t.granted.Notify()
	}
	t.ends[h] = now.Add(leaseTime)
}

// reportInterval is the longest time that Await waits. The replies are the server's own lease.
const reportInterval = leaseTime / 2

// Await returns the leases as soon as they differ from a known version, and at the latest after half a lease's time.
func (t *LeaseTable) Await(ctx context.Context, known uint64) Leases {
	for deadline := time.Now().Add(reportInterval); ; {
		granted := t.granted.Changed()
		now, next := t.current(deadline)
		if now.Version != known {
			slices.Sort(now.Holders)
			return now
		}
		if !time.Now().Before(deadline) || wait.SleepOrWake(ctx, time.Until(next), granted) != nil {
			return Leases{Version: known}
		}
	}
}

// current drops the leases that have ended. It returns the others, and the earlier of their first end and limit.
func (t *LeaseTable) current(limit time.Time) (l Leases, next time.Time) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	l.Version = 1 // so that a caller who knows nothing gets a reply at once
	for h, end := range t.ends {
		if !end.After(now) {
			delete(t.ends, h)
			continue
		}
		l.Version, l.Holders = l.Version+uint64(h), append(l.Holders, h)
		if end.Before(limit) {
			limit = end
		}
	}
	return l, limit
}
