package gossip

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
)

// MaxAnnouncement is the size limit of an announcement's payload, in bytes. With the longest name and ID it fits one
// packet.
const MaxAnnouncement = 1000

const (
	// An agent sends at most announceFanout packets of announcePacket bytes per announceInterval, however many members
	// announce.
	announceInterval = 50 * time.Millisecond
	announceFanout   = 5
	announcePacket   = 1320
	// announceCopies is how often each agent passes an announcement on. One member in ten million misses all copies,
	// and gets it with the next full state exchange.
	announceCopies = 16
	// announceRepeat is how often a member renews its announcement, and announceLifetime is when one expires that was
	// not renewed. The announcement of a failed member does not expire.
	announceRepeat   = time.Minute
	announceLifetime = 3*time.Minute + 30*time.Second
	// maxExchanged limits the announcements in one full state exchange.
	maxExchanged = 2048
)

// Announcement is the latest payload that a member has published for all others.
type Announcement struct {
	Name, ID string
	Payload  []byte // read-only; empty if the member has withdrawn it

	epoch uint64 // grows with each start of the member
	seq   uint64 // grows within an epoch
	sent  time.Time
}

func (a *Announcement) compare(o *Announcement) int {
	return cmp.Or(cmp.Compare(a.epoch, o.epoch), cmp.Compare(a.seq, o.seq))
}

// board holds the announcements of all members, and spreads them. It does not use memberlist's broadcasts, because
// those also reach older releases, which log them as malformed.
type board struct {
	*core
	queue   *memberlist.TransmitLimitedQueue
	wake    chan struct{} // wakes run
	changed notify.Notifier

	boardMu sync.Mutex
	own     Announcement
	byName  map[string]*Announcement // of the other members
}

func newBoard(c *core, epoch uint64) *board {
	return &board{
		core: c, wake: make(chan struct{}, 1), byName: map[string]*Announcement{},
		own:   Announcement{Name: c.cfg.Name, ID: c.cfg.ID, epoch: epoch},
		queue: &memberlist.TransmitLimitedQueue{RetransmitMult: announceCopies, NumNodes: func() int { return 1 }},
	}
}

// Announce replaces this agent's announcement. An empty payload withdraws it. The caller must not modify the payload.
func (p *Pool) Announce(payload []byte) error {
	if len(payload) > MaxAnnouncement {
		return fmt.Errorf("gossip: an announcement of %d bytes is over the limit of %d", len(payload), MaxAnnouncement)
	}
	b := p.board
	b.boardMu.Lock()
	defer b.boardMu.Unlock()
	if !bytes.Equal(payload, b.own.Payload) {
		b.own.Payload = payload
		b.renew()
	}
	return nil
}

// Announcements returns what the other members announce, and a channel that is closed when that changes.
func (p *Pool) Announcements() ([]Announcement, <-chan struct{}) {
	b := p.board
	changed := b.changed.Changed()
	b.boardMu.Lock()
	defer b.boardMu.Unlock()
	var list []Announcement
	for _, a := range b.byName {
		if len(a.Payload) > 0 {
			list = append(list, *a)
		}
	}
	return list, changed
}

// renew spreads this agent's announcement under a new number. boardMu must be held.
func (b *board) renew() {
	b.own.seq++
	b.own.sent = time.Now()
	b.spread(&b.own)
}

func (b *board) spread(a *Announcement) {
	var e encoder
	e.announcement(a, time.Now())
	b.queue.QueueBroadcast(&memberBroadcast{name: a.Name, data: e})
	notify.Signal(b.wake)
}

// receive stores the announcements that are news. With relay it passes them on. It never blocks.
func (b *board) receive(d *decoder, relay bool) error {
	b.boardMu.Lock()
	defer b.boardMu.Unlock()
	for now := time.Now(); len(d.rest) > 0; {
		a := d.announcement(now)
		switch old := b.byName[a.Name]; {
		case d.err != nil:
			return d.err
		case a.Name == b.own.Name:
			// Others still hold what an earlier run announced, or even something newer than this run's.
			if order := a.compare(&b.own); order > 0 || order < 0 && b.own.seq == 0 && len(a.Payload) > 0 {
				b.own.epoch = max(b.own.epoch, a.epoch+1)
				b.renew()
			}
		case old != nil && a.compare(old) <= 0, b.expired(a, now):
		default:
			b.byName[a.Name] = a
			if relay {
				b.spread(a)
			}
			if old == nil || !bytes.Equal(a.Payload, old.Payload) {
				b.changed.Notify()
			}
		}
	}
	return nil
}

func (b *board) expired(a *Announcement, now time.Time) bool {
	m, _, known := b.members.find(a.Name)
	return !known || m.ID != a.ID || m.Status != Failed && now.Sub(a.sent) > announceLifetime
}

// appendAll appends the newest announcements, for a full state exchange.
func (b *board) appendAll(e encoder) encoder {
	b.boardMu.Lock()
	defer b.boardMu.Unlock()
	all := make([]*Announcement, 0, len(b.byName)+1)
	for _, a := range b.byName {
		all = append(all, a)
	}
	if b.own.seq > 0 {
		all = append(all, &b.own)
	}
	slices.SortFunc(all, func(x, y *Announcement) int { return y.sent.Compare(x.sent) })
	now := time.Now()
	for _, a := range all[:min(len(all), maxExchanged)] {
		e.announcement(a, now)
	}
	return e
}

// run sends queued announcements, renews this agent's and drops expired ones, until the pool is closed.
func (b *board) run() {
	for maintained := time.Now(); b.ctx.Err() == nil; {
		if time.Since(maintained) >= announceRepeat/4 {
			maintained = time.Now()
			b.maintain(maintained)
		}
		if b.queue.NumQueued() == 0 {
			_ = wait.SleepOrWake(b.ctx, announceRepeat/4, b.wake) // the loop checks ctx
			continue
		}
		targets, _ := b.members.sample(announceFanout, func(m *Member) bool { return m.Announces })
		for _, m := range targets {
			if parts := b.queue.GetBroadcasts(0, announcePacket); len(parts) > 0 {
				b.sendPacket(m, append([]byte{kindAnnouncements}, bytes.Join(parts, nil)...))
			}
		}
		if len(targets) == 0 {
			b.queue.Reset() // members that come later get them by the full state exchange
		}
		_ = wait.Sleep(b.ctx, announceInterval)
	}
}

func (b *board) maintain(now time.Time) {
	b.boardMu.Lock()
	defer b.boardMu.Unlock()
	if len(b.own.Payload) > 0 && now.Sub(b.own.sent) >= announceRepeat {
		b.renew()
	}
	for name, a := range b.byName {
		if b.expired(a, now) {
			delete(b.byName, name)
			b.changed.Notify()
		}
	}
}

// announcement appends an announcement. Its age is rounded up, so that passing it on never prolongs its life.
func (e *encoder) announcement(a *Announcement, now time.Time) {
	e.string(a.Name)
	e.string(a.ID)
	e.number(a.epoch)
	e.number(a.seq)
	e.number(uint64((min(max(now.Sub(a.sent), 0), maxAge) + time.Second - 1) / time.Second))
	e.bytes(a.Payload)
}

func (d *decoder) announcement(now time.Time) *Announcement {
	return &Announcement{
		Name: d.string(maxName), ID: d.string(maxName), epoch: d.number(math.MaxInt64), seq: d.number(math.MaxUint64),
		sent: now.Add(-time.Duration(d.number(uint64(maxAge/time.Second))) * time.Second), Payload: d.bytes(MaxAnnouncement),
	}
}
