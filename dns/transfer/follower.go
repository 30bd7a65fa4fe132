package transfer

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/dns"
	"muster/metrics"
)

const (
	// replyTime is how long a secondary has to answer.
	replyTime = 500 * time.Millisecond
	// spacing is the least time between two rounds: changes come in bursts. A secondary that has not followed is looked at again
	// after a time that doubles from firstLook to lastLook. Once that is againAfter it is told again, each time.
	spacing             = 50 * time.Millisecond
	againAfter          = time.Second
	firstLook, lastLook = 100 * time.Millisecond, 30 * time.Second
)

// follower is a listed secondary with one of the zones. It is told of each change until it has it.
type follower struct {
	*Server
	set  *zones
	name string // as configured
	addr netip.AddrPort
	zone *dns.PlainZone

	mu     sync.Mutex
	has    uint32
	known  bool      // it has told its serial
	behind time.Time // since when there is a newer one; zero: there is none
	err    error     // of the last question
}

// followers are those of the present term as leader.
type followers struct {
	mu  sync.Mutex
	all []*follower
}

func (f *followers) clear() { f.set(nil) }

func (f *followers) set(all []*follower) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = all
}

func (s *Server) followersOf(set *zones) []*follower {
	var all []*follower
	for i, addr := range set.cfg.SecondaryAddrs() {
		for _, origin := range set.plain.Origins() {
			all = append(all, &follower{Server: s, set: set, name: set.cfg.Secondaries[i], addr: addr, zone: set.plain.Zone(origin)})
		}
	}
	s.follow.set(all)
	return all
}

// run tells the secondary of changes until ctx ends.
func (f *follower) run(ctx context.Context) {
	var told uint32
	pause, failing := time.Duration(0), false
	for ctx.Err() == nil {
		zone, changed := f.State.Snapshot().Zone()
		if zone == nil || !zone.Settings.Equal(f.set.settings) { // nobody would get a copy yet
			_ = wait.SleepOrWake(ctx, lastLook, changed)
			continue
		}
		serial := zone.Serial()
		if told != serial {
			pause = firstLook
		}
		if told != serial || pause >= againAfter {
			if err := f.notify(ctx, serial); err == nil {
				told = serial
			}
		}
		has, err := f.serial(ctx)
		f.note(has, serial, err)
		switch {
		case errors.Is(err, errNoCopy) && f.zone.Origin() != f.set.plain.Origins()[0]: // it need not have all
			pause = lastLook
		case err != nil:
			if !failing && ctx.Err() == nil {
				f.Logger.Warn("secondary dns server does not answer for the zone, trying again", "secondary", f.name, "zone", f.zone.Origin(), "error", err)
			}
			failing, pause = true, max(pause, replyTime)
		case failing:
			f.Logger.Info("secondary dns server answers again", "secondary", f.name, "zone", f.zone.Origin())
			failing = false
		}
		if err == nil && has == serial {
			_ = wait.SleepOrWake(ctx, lastLook, changed)
			pause = firstLook
		} else {
			if err == nil && catalog.SerialBefore(serial, has) {
				f.ahead(has)
			}
			_ = wait.SleepOrWake(ctx, cmp.Or(pause, lastLook), changed)
			pause = min(2*pause, lastLook)
		}
		_ = wait.Sleep(ctx, spacing)
	}
}

func (f *follower) note(has, serial uint32, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
	if err == nil {
		f.has, f.known = has, true
	}
	switch {
	case f.known && f.has == serial && err == nil:
		f.behind = time.Time{}
	case f.behind.IsZero():
		f.behind = time.Now()
	}
}

// Status is how far a listed secondary is with a zone, as the leader sees it.
type Status struct {
	metrics.Secondary
	Err error // why its serial is not known
}

// Secondaries returns how far the listed secondaries are. Only the leader knows.
func (s *Server) Secondaries() []Status {
	s.follow.mu.Lock()
	defer s.follow.mu.Unlock()
	var out []Status
	for _, f := range s.follow.all {
		f.mu.Lock()
		if errors.Is(f.err, errNoCopy) && f.zone.Origin() != f.set.plain.Origins()[0] {
			f.mu.Unlock()
			continue
		}
		one := Status{metrics.Secondary{Address: f.name, Zone: f.zone.Origin(), Serial: f.has}, f.err}
		if !f.behind.IsZero() {
			one.Lag = time.Since(f.behind).Seconds()
		}
		f.mu.Unlock()
		out = append(out, one)
	}
	return out
}
