// Package zonekeys holds the DNSSEC keys and schedules their rollovers. It reads no clock and does no cryptography.
package zonekeys

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// State is a key's current role. Every key signs the DNSKEY set, whatever its state.
type State string

const (
	// Coming keys are published early, so that resolvers know them before their first signature.
	Coming State = "coming"
	// Active is the state of the one key that signs all records.
	Active State = "active"
	// Leaving keys sign only the DNSKEY set, for resolvers that have no other trust anchor.
	Leaving State = "leaving"
	// Revoked keys tell resolvers that follow RFC 5011 to drop the anchor.
	Revoked State = "revoked"
)

// Key is a DNSSEC key.
type Key struct {
	State State
	// Since is when the key entered its state.
	Since   time.Time
	Created time.Time
	// Public is the ECDSA P-256 public key in DNSKEY form, 64 bytes.
	Public []byte
	// Private is the private key in PKCS #8. Only servers have it.
	Private Secret `json:",omitempty"`
}

// Tag returns the key tag (RFC 4034 appendix B). It changes when the key is revoked.
func (k *Key) Tag() uint16 {
	const sum = 257 + 3<<8 + 13 // flags ZONE and SEP, protocol, ECDSA P-256 with SHA-256
	tag := uint32(sum)
	if k.State == Revoked {
		tag += 128
	}
	for i, b := range k.Public {
		if i%2 == 0 {
			tag += uint32(b) << 8
		} else {
			tag += uint32(b)
		}
	}
	return uint16(tag + tag>>16&0xffff)
}

// Tags returns both tags that a key has in its life: before its revocation, and after.
func (k *Key) Tags() []uint16 {
	inUse, revoked := Key{Public: k.Public}, Key{Public: k.Public, State: Revoked}
	return []uint16{inUse.Tag(), revoked.Tag()}
}

// Secret never shows in logs.
type Secret []byte

// Format implements [fmt.Formatter].
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("[secret]")) }

// Set holds all keys of the zones. It is immutable once stored.
type Set struct {
	Keys []Key
	// HoldDown is how long RFC 5011 resolvers wait before they trust a new key. All other durations derive from it.
	HoldDown time.Duration
	// Timed means that a rollover finishes by time instead of by an operator's confirmation.
	Timed bool `json:",omitempty"`
	// Confirmed means that all resolvers have the new key as a trust anchor.
	Confirmed bool `json:",omitempty"`
	// ModifyIndex is the raft index of the last change.
	ModifyIndex uint64 `json:",omitempty"`
}

// Default and limits of HoldDown. Resolvers use less than 30 days only if configured to.
const (
	DefaultHoldDown  = 30 * 24 * time.Hour
	LeastHoldDown    = 10 * time.Second
	GreatestHoldDown = 365 * 24 * time.Hour
)

// TTL returns the TTL of the DNSKEY set. RFC 5011 resolvers refresh it twice per TTL.
func (s *Set) TTL() time.Duration {
	return min(max(s.HoldDown/720, time.Second), time.Hour)
}

// cacheDelay returns how long earlier answers and keys may stay in caches.
func (s *Set) cacheDelay() time.Duration { return max(s.HoldDown/30, 3*s.TTL()) }

// Find returns the first key in a state, or nil.
func (s *Set) Find(state State) *Key {
	if s != nil {
		if i := slices.IndexFunc(s.Keys, func(k Key) bool { return k.State == state }); i >= 0 {
			return &s.Keys[i]
		}
	}
	return nil
}

// HasTagOf reports whether a new key would ever have the same tag as a key in the set. BIND can fail to validate a zone
// in which two keys share a tag. A nil set has no tags.
func (s *Set) HasTagOf(key Key) bool {
	if s == nil {
		return false
	}
	for _, k := range s.Keys {
		for _, tag := range k.Tags() {
			if slices.Contains(key.Tags(), tag) {
				return true
			}
		}
	}
	return false
}

// Redact returns the set without private keys, for client agents and operators.
func (s *Set) Redact() *Set {
	if s == nil {
		return nil
	}
	out := *s
	out.Keys = slices.Clone(s.Keys)
	for i := range out.Keys {
		out.Keys[i].Private = nil
	}
	return &out
}

// Valid returns an error if the set is malformed.
func (s *Set) Valid() error {
	active := 0
	for _, k := range s.Keys {
		switch k.State {
		case Active:
			active++
		case Coming, Leaving, Revoked:
		default:
			return fmt.Errorf("a key is %.20q, which is no state", k.State)
		}
		if len(k.Public) != 64 || len(k.Private) == 0 {
			return fmt.Errorf("the %s key is not whole", k.State)
		}
	}
	switch {
	case active != 1:
		return fmt.Errorf("%d keys are active, and not one", active)
	case len(s.Keys) > maxKeys:
		return fmt.Errorf("%d keys, the limit is %d", len(s.Keys), maxKeys)
	case s.HoldDown < LeastHoldDown || s.HoldDown > GreatestHoldDown:
		return fmt.Errorf("a hold-down time of %v: it must be from %v to %v", s.HoldDown, LeastHoldDown, GreatestHoldDown)
	}
	return nil
}

// maxKeys bounds the size of a DNSKEY answer.
const maxKeys = 4

// String lists the states of the keys, such as "leaving, active".
func (s *Set) String() string {
	states := make([]string, len(s.Keys))
	for i, k := range s.Keys {
		states[i] = string(k.State)
	}
	return strings.Join(states, ", ")
}
