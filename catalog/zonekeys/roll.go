package zonekeys

import (
	"errors"
	"slices"
	"time"
)

// New returns the key set of a newly signed zone.
func New(key Key, holdDown time.Duration, now time.Time) *Set {
	key.State, key.Since = Active, now
	return &Set{Keys: []Key{key}, HoldDown: holdDown}
}

// Roll starts a rollover of the active key. With timed it finishes by itself; otherwise it waits for [Set.Confirm].
func (s *Set) Roll(key Key, timed bool, now time.Time) (*Set, error) {
	switch {
	case s.Find(Coming) != nil || s.Find(Leaving) != nil:
		return nil, errors.New("a rollover is under way; confirm its anchors first")
	case len(s.Keys) >= maxKeys:
		return nil, errors.New("keys of earlier rollovers are still revoked; try again when they are gone")
	}
	key.State, key.Since = Coming, now
	next := *s
	next.Keys = append(slices.Clone(s.Keys), key)
	next.Timed, next.Confirmed = timed, false
	return &next, nil
}

// Confirm records that every resolver has the new key as a trust anchor.
func (s *Set) Confirm() (*Set, error) {
	if s.Find(Coming) == nil && s.Find(Leaving) == nil {
		return nil, errors.New("no rollover is under way")
	}
	next := *s
	next.Confirmed = true
	return &next, nil
}

// Next returns the set after the next transition that is due at now, or s itself if none is.
func (s *Set) Next(now time.Time) *Set {
	next := *s
	next.Keys = slices.Clone(s.Keys)
	changed := false
	for i := range next.Keys {
		k := &next.Keys[i]
		due, known := s.Due(k)
		if !known || now.Before(due) {
			continue
		}
		changed = true
		switch k.State {
		case Coming:
			if was := next.Find(Active); was != nil {
				was.State, was.Since = Leaving, now
			}
			k.State, k.Since = Active, now
			return &next
		case Leaving:
			k.State, k.Since = Revoked, now
			next.Timed, next.Confirmed = false, false
		case Revoked:
			next.Keys = slices.Delete(next.Keys, i, i+1)
			return &next
		}
	}
	if !changed {
		return s
	}
	return &next
}

// Due returns when a key moves to its next state. known is false for the active key, and while a confirmation is
// pending.
func (s *Set) Due(k *Key) (at time.Time, known bool) {
	switch k.State {
	case Coming:
		return k.Since.Add(s.cacheDelay()), true
	case Leaving:
		switch {
		case s.Confirmed:
			return k.Since.Add(s.cacheDelay()), true
		case s.Timed:
			// Resolvers count from when they first saw the new key, which may be late.
			return k.Since.Add(s.HoldDown + s.HoldDown/6), true
		}
	case Revoked:
		return k.Since.Add(s.HoldDown), true
	}
	return time.Time{}, false
}

// DueFirst returns when the next transition is due, or zero if none is timed.
func (s *Set) DueFirst() (first time.Time) {
	for i := range s.Keys {
		if at, known := s.Due(&s.Keys[i]); known && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}
