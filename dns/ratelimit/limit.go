// Package ratelimit limits the rate of UDP replies to each network, so that queries with a forged source address cannot
// flood its owner. Each class of reply has its own limit, so NXDOMAIN replies never use up the budget for answers.
package ratelimit

import (
	"encoding/binary"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// Class is a kind of reply with its own limit.
type Class uint8

const (
	Answer   Class = iota // NOERROR, with or without records
	NXDomain              // the name does not exist
	Error                 // everything else
	classes
)

// ClassOf returns the class of a reply with a response code.
func ClassOf(rcode int) Class {
	switch rcode {
	case dns.RcodeSuccess:
		return Answer
	case dns.RcodeNameError:
		return NXDomain
	}
	return Error
}

// Decision says what to do with a reply.
type Decision uint8

const (
	Send     Decision = iota // send it
	Truncate                 // send a truncated reply, so that the client retries over TCP
	Drop                     // send nothing
)

// Settings configure a Limit.
type Settings struct {
	Answers int            // replies of class Answer per second and network; 0 means no limit
	Errors  int            // the same for NXDomain and, separately, for Error
	Size    int            // bytes of a usual reply; a larger one counts as several
	Slip    int            // every Slip-th reply over the limit is truncated, not dropped; 0 drops all
	Exempt  []netip.Prefix // networks without a limit
}

// Limit decides which UDP replies are sent. Only its table is mutable.
type Limit struct {
	every  [classes]time.Duration // average interval between replies; 0 means no limit
	size   int
	slip   uint32
	exempt []netip.Prefix
	table  *Table
}

// New returns a limit that keeps its state in t, which survives reloads.
func New(s Settings, t *Table) *Limit {
	l := &Limit{size: s.Size, slip: uint32(s.Slip), exempt: s.Exempt, table: t}
	for class, perSecond := range [classes]int{Answer: s.Answers, NXDomain: s.Errors, Error: s.Errors} {
		if perSecond > 0 {
			l.every[class] = time.Second / time.Duration(perSecond)
		}
	}
	return l
}

// Allow decides on a UDP reply of size bytes to a client without a valid cookie. It is safe for concurrent use and
// allocates nothing. now must have a monotonic reading.
func (l *Limit) Allow(client netip.Addr, class Class, size int, now time.Time) Decision {
	every := l.every[class]
	if every == 0 {
		return Send
	}
	client = client.Unmap().WithZone("")
	for _, n := range l.exempt {
		if n.Contains(client) {
			return Send
		}
	}
	counts := time.Duration(1)
	if size > l.size {
		counts += time.Duration((size - 1) / l.size) // round up to whole replies
	}
	return l.table.take(keyOf(client, class), now.Sub(l.table.start), every, counts, l.slip)
}

// keyOf combines a client's /24 or /56 with a class. It is never 0.
func keyOf(client netip.Addr, class Class) uint64 {
	const used, six = 1 << 63, 1 << 62
	key := used | uint64(class)<<56
	a := client.Unmap()
	if a.Is4() {
		v4 := a.As4()
		return key | uint64(binary.BigEndian.Uint32(v4[:])>>8)
	}
	v6 := a.As16()
	return key | six | binary.BigEndian.Uint64(v6[:8])>>8
}

const (
	// Max is the highest supported rate per second.
	Max = 10_000_000
	// The table has sets*ways entries, in 1 MiB.
	sets, ways = 8192, 5
	// burst is the time's worth of replies that an idle network may get at once.
	burst = time.Second
)

// Table records when each network's next reply is due. Its size is fixed.
type Table struct {
	start time.Time
	seed  maphash.Seed // keeps attackers from choosing networks that collide
	sets  [sets]set
}

// set fills two CPU cache lines, so workers rarely contend for one.
type set struct {
	mu   sync.Mutex
	ways [ways]entry
}

type entry struct {
	key    uint64
	due    time.Duration // when the replies so far would have been sent at the average rate, relative to start
	denied uint32
}

// NewTable returns an empty table. now must have a monotonic reading.
func NewTable(now time.Time) *Table { return &Table{start: now, seed: maphash.MakeSeed()} }

// take charges a key for counts replies. at is relative to the table's start.
func (t *Table) take(key uint64, at, every, counts time.Duration, slip uint32) Decision {
	set := &t.sets[maphash.Comparable(t.seed, key)%sets]
	set.mu.Lock()
	defer set.mu.Unlock()
	e := set.entry(key)
	if e.due < at {
		e.due = at
	}
	if e.due-at <= burst-every {
		e.due += every * counts
		return Send
	}
	e.denied++
	if slip > 0 && e.denied%slip == 0 {
		return Truncate
	}
	return Drop
}

// entry returns a key's entry. A new key replaces the entry with the earliest due time, so that a flood from many
// networks cannot evict a limited one.
func (s *set) entry(key uint64) *entry {
	earliest := &s.ways[0]
	for i := range s.ways {
		e := &s.ways[i]
		if e.key == key {
			return e
		}
		if e.due < earliest.due {
			earliest = e
		}
	}
	*earliest = entry{key: key}
	return earliest
}
