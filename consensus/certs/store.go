package certs

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

// Store holds the certificates of one listener. It is safe for concurrent use. New certificates apply to new
// connections and leave open ones alone.
type Store struct {
	current atomic.Pointer[material]
}

// New loads and validates the files. The error lists every bad setting or file. Expired certificates are accepted; see
// Expired. A configuration that is not On is refused.
func New(cfg Config) (*Store, error) {
	s := &Store{}
	change, err := s.Prepare(cfg)
	if err != nil {
		return nil, err
	}
	change.Commit()
	return s, nil
}

// Change is a validated set of certificates that is not in use yet.
type Change struct {
	store *Store
	next  *material
}

// Prepare loads and validates a configuration, which may name different files. Nothing changes until Commit. Expired
// certificates never replace valid ones.
func (s *Store) Prepare(cfg Config) (*Change, error) {
	if !cfg.On() {
		return nil, errors.New("tls: nothing is set")
	}
	next, err := load(cfg, time.Now())
	if err != nil {
		return nil, err
	}
	if next.expired != nil && s.current.Load() != nil && !s.Expired() {
		return nil, next.expired
	}
	return &Change{store: s, next: next}, nil
}

// Any reports whether the settings or the files differ from those in use.
func (c *Change) Any() bool {
	old := c.store.current.Load()
	return old == nil || old.cfg != c.next.cfg || old.sum != c.next.sum
}

// Warnings returns messages about problems that do not prevent the change.
func (c *Change) Warnings() []string { return slices.Clone(c.next.warnings) }

// Commit applies the change atomically.
func (c *Change) Commit() { c.store.current.Store(c.next) }

// Reload reads the same files again. If any is invalid, nothing changes.
func (s *Store) Reload() error {
	change, err := s.Prepare(s.current.Load().cfg)
	if err != nil {
		return err
	}
	change.Commit()
	return nil
}

// Warnings returns messages about non-fatal problems with the certificates in use.
func (s *Store) Warnings() []string { return slices.Clone(s.current.Load().warnings) }

// Expiry returns when this agent's certificate or its chain expires. Without a certificate, it returns when the last CA
// expires.
func (s *Store) Expiry() time.Time { return s.current.Load().expiry }

// Expired reports whether Expiry has passed.
func (s *Store) Expired() bool { return time.Now().After(s.Expiry()) }
