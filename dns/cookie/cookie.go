// Package cookie creates and verifies DNS cookies (RFC 7873, RFC 9018). A client that returns our cookie has received
// it at its address, so the address is not forged.
package cookie

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"muster/dns/siphash"
)

const (
	// secretAge is how long a secret is used for new cookies. It is then accepted for as long again, which outlasts its
	// cookies.
	secretAge = 24 * time.Hour
	// maxAge is how long a server cookie is valid, and maxAhead how far in the future its timestamp may be (RFC 9018
	// section 4.3).
	maxAge   = time.Hour
	maxAhead = 5 * time.Minute
	// renewAge is the age at which a valid cookie is replaced.
	renewAge = maxAge / 2

	clientCookieSize = 8
	serverCookieSize = 16
	// Other servers' cookies have 8 to 32 bytes (RFC 7873 section 4).
	minServerCookie, maxServerCookie = 8, 32
)

// Option is a COOKIE option's data: the client's cookie, then the server's if the client has one.
type Option []byte

// WellFormed reports whether the option has a valid length (RFC 7873 section 5.2.2).
func (o Option) WellFormed() bool {
	server := len(o) - clientCookieSize
	return server == 0 || server >= minServerCookie && server <= maxServerCookie
}

// State is the result of verifying a query's COOKIE option.
type State int

const (
	None       State = iota // no option
	ClientOnly              // the client has no server cookie yet
	Bad                     // the server cookie is not ours, or has expired
	Good                    // the server cookie is valid, so the address is not forged
)

// secretPair holds the keys of server cookies.
type secretPair struct {
	current, previous [16]byte // previous is all zero when there was none
	since             time.Time
}

// make returns the server cookie for a client (RFC 9018 section 4).
func (s *secretPair) make(client []byte, from netip.Addr, now time.Time) [serverCookieSize]byte {
	c := [serverCookieSize]byte{0: 1} // version, then three reserved bytes
	binary.BigEndian.PutUint32(c[4:], uint32(now.Unix()))
	binary.LittleEndian.PutUint64(c[8:], hash(s.current, client, c[:8], from))
	return c
}

// verify checks an option, and reports whether the client needs a new cookie.
func (s *secretPair) verify(o Option, from netip.Addr, now time.Time) (state State, renew bool) {
	client, server := o[:clientCookieSize], o[clientCookieSize:]
	switch {
	case len(server) == 0:
		return ClientOnly, true
	case len(server) != serverCookieSize || server[0] != 1:
		return Bad, true
	}
	// Serial number arithmetic keeps working after the year 2106 (RFC 9018 section 4.3).
	age := time.Duration(int32(uint32(now.Unix())-binary.BigEndian.Uint32(server[4:]))) * time.Second
	if age > maxAge || age < -maxAhead {
		return Bad, true
	}
	if matches(s.current, client, server, from) {
		return Good, age > renewAge
	}
	if s.previous != [16]byte{} && matches(s.previous, client, server, from) {
		return Good, true
	}
	return Bad, true
}

func matches(secret [16]byte, client, server []byte, from netip.Addr) bool {
	var want [8]byte
	binary.LittleEndian.PutUint64(want[:], hash(secret, client, server[:8], from))
	return subtle.ConstantTimeCompare(want[:], server[8:]) == 1
}

// hash hashes the client cookie, the server cookie's first eight bytes and the client's address.
func hash(secret [16]byte, client, clear []byte, from netip.Addr) uint64 {
	var b [clientCookieSize + 8 + 16]byte
	in := append(append(b[:0], client...), clear...)
	if a := from.Unmap(); a.Is4() {
		v4 := a.As4()
		in = append(in, v4[:]...)
	} else {
		v6 := a.As16()
		in = append(in, v6[:]...)
	}
	return siphash.Sum64(secret, in)
}

// Checker verifies and creates cookies, and rotates its secrets. Secrets are not saved. After a restart an old cookie
// is Bad, and its client gets a new one.
type Checker struct {
	secrets  atomic.Pointer[secretPair]
	rotating sync.Mutex
}

// New returns a Checker with a random secret.
func New(now time.Time) *Checker {
	c := new(Checker)
	c.secrets.Store(&secretPair{current: newSecret(), since: now})
	return c
}

// at returns the current secrets. It rotates them if they are due.
func (c *Checker) at(now time.Time) *secretPair {
	s := c.secrets.Load()
	if now.Sub(s.since) < secretAge {
		return s
	}
	c.rotating.Lock()
	defer c.rotating.Unlock()
	if s = c.secrets.Load(); now.Sub(s.since) >= secretAge {
		s = &secretPair{current: newSecret(), previous: s.current, since: now}
		c.secrets.Store(s)
	}
	return s
}

func newSecret() (s [16]byte) {
	_, _ = rand.Read(s[:]) // never returns an error
	return s
}

// ReplySize is the size of the option in a reply.
const ReplySize = clientCookieSize + serverCookieSize

// Answer verifies a query's option and appends the option for the reply, which has a valid server cookie.
func (c *Checker) Answer(b []byte, o Option, from netip.Addr, now time.Time) (State, []byte) {
	secrets := c.at(now)
	state, renew := secrets.verify(o, from, now)
	if !renew {
		return state, append(b, o...)
	}
	fresh := secrets.make(o[:clientCookieSize], from, now)
	return state, append(append(b, o[:clientCookieSize]...), fresh[:]...)
}
