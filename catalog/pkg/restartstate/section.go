package restartstate

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
)

// Section is the part of a journal that holds values of one type.
type Section[T any] struct {
	journal *Journal
	name    string
}

// In returns the section of a name, which no other type may use. j may be nil.
func In[T any](j *Journal, name string) Section[T] { return Section[T]{j, name + "/"} }

// Recall returns the value that a key had when the former process ended. One that this
// build cannot read is taken as missing.
func (s Section[T]) Recall(key string) (value T, ok bool) {
	if s.journal == nil {
		return value, false
	}
	raw := s.journal.recall(s.name + key)
	if raw == nil || json.Unmarshal(raw, &value) != nil {
		return *new(T), false
	}
	return value, true
}

// Keep writes a value within milliseconds. The value must not change afterwards.
func (s Section[T]) Keep(key string, value T) {
	if s.journal != nil {
		s.journal.set(s.name+key, value, s.journal.soon)
	}
}

// KeepLater writes a value within a second, together with others.
func (s Section[T]) KeepLater(key string, value T) {
	if s.journal != nil {
		s.journal.set(s.name+key, value, s.journal.later)
	}
}

// Forget removes a key.
func (s Section[T]) Forget(key string) {
	if s.journal != nil {
		s.journal.set(s.name+key, nil, s.journal.soon)
	}
}

// Fingerprint identifies a value, so that what was kept about it is not taken for another one.
func Fingerprint(v any) string {
	body, err := json.Marshal(v)
	if err != nil {
		return "" // matches nothing that was kept
	}
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:8])
}
