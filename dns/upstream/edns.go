package upstream

import (
	"errors"
	"os"
	"sync"
	"time"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
)

const (
	// ednsTimeout is how long to wait for an upstream of unknown ability before a query without DO is also sent without
	// EDNS. Some drop queries that they do not understand (RFC 6891 section 7).
	ednsTimeout = 200 * time.Millisecond
	// noEDNSLifetime is how long EDNS stays off for an upstream. It may have been upgraded by then.
	noEDNSLifetime = 15 * time.Minute
)

// ednsMode says how to send an upstream a query without DO. One with DO always has EDNS (RFC 6891 section 6.2.2).
type ednsMode int

const (
	ednsUnknown ednsMode = iota // with EDNS, and without if there is no reply
	ednsOn                      // with EDNS
	ednsOff                     // without
)

// ednsState tracks whether an upstream supports EDNS. The zero value means unknown. Callers pass the time.
type ednsState struct {
	mu        sync.Mutex
	supported bool
	offUntil  time.Time // EDNS is off until then
}

// mode returns how to query the upstream now.
func (m *ednsState) mode(now time.Time) ednsMode {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case now.Before(m.offUntil):
		return ednsOff
	case m.supported:
		return ednsOn
	}
	return ednsUnknown
}

// answered records a reply to a query with EDNS.
func (m *ednsState) answered() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.supported, m.offUntil = true, time.Time{}
}

// turnOff records that the upstream rejects or drops EDNS. It reports whether EDNS was on.
func (m *ednsState) turnOff(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	news := !now.Before(m.offUntil)
	m.supported, m.offUntil = false, now.Add(noEDNSLifetime)
	return news
}

// timedOut records a query without any reply, after which EDNS support is unknown again.
func (m *ednsState) timedOut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.supported = false
}

// turnOffEDNS makes queries without DO leave out EDNS for a while.
func (r *Resolver) turnOffEDNS(u *upstream) {
	if u.edns.turnOff(time.Now()) {
		r.log.Info("recursor does not support EDNS, querying it without", "recursor", u.addr)
	}
}

// testEDNS runs after the repeat without EDNS was answered first. That proves nothing, because a slow upstream may answer
// the newest of two equal queries first. So the question is asked again, only with EDNS and for the whole timeout.
func (r *Resolver) testEDNS(u *upstream, q Question, timeout time.Duration) {
	if u.testingEDNS.Swap(true) {
		return
	}
	r.spawn(func() {
		defer u.testingEDNS.Store(false)
		if err := r.send(r.ctx, u, q.query(true, true), timeout); errors.Is(err, os.ErrDeadlineExceeded) && !u.isDown() {
			r.turnOffEDNS(u)
		}
	})
}

// refusesEDNS reports whether the reply to a query with an OPT record rejects that record. A FORMERR that has its own OPT
// record means something else.
func refusesEDNS(reply []byte) bool {
	if code := rcodeOf(reply); code != dns.RcodeFormatError && code != dns.RcodeNotImplemented {
		return false
	}
	head, _ := wire.ReadHeader(reply) // it matches a query
	return !wire.FindEDNS(head, reply).Present
}
