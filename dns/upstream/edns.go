package upstream

import (
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// ednsTimeout is how long to wait for an upstream of unknown ability before the query is also sent without EDNS.
	// Some drop queries that they do not understand (RFC 6891 section 7).
	ednsTimeout = 200 * time.Millisecond
	// ednsSilences is how many queries in a row must be answered only without EDNS before EDNS is turned off. One could
	// be a lost packet.
	ednsSilences = 2
	// noEDNSLifetime is how long EDNS stays off for an upstream. It may have been upgraded by then.
	noEDNSLifetime = 15 * time.Minute
)

// ednsMode says how to query an upstream.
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
	silences  int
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
	m.supported, m.silences = true, 0
}

// silent records that only the query without EDNS was answered. It reports whether that turned EDNS off.
func (m *ednsState) silent(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.silences++; m.silences < ednsSilences || now.Before(m.offUntil) {
		return false
	}
	m.offUntil = now.Add(noEDNSLifetime)
	return true
}

// refused records that the upstream rejected EDNS. It reports whether that turned EDNS off.
func (m *ednsState) refused(now time.Time) bool {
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

// refusesEDNS reports whether the reply to a query with an OPT record rejects that record. A FORMERR that has its own OPT
// record means something else.
func refusesEDNS(reply []byte) bool {
	if code := rcodeOf(reply); code != dns.RcodeFormatError && code != dns.RcodeNotImplemented {
		return false
	}
	m := new(dns.Msg)
	return m.Unpack(reply) != nil || m.IsEdns0() == nil
}
