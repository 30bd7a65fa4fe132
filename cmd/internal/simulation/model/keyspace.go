package model

import (
	"maps"
	"strings"
)

// KeySpace is the keys and sessions of one program that nothing else changes. It has no clock, so a lock delay never ends.
type KeySpace struct {
	Pairs    map[string]Pair
	Sessions map[string]KeySession // by ID
	delayed  map[string]bool       // by key
}

// Pair is what a read shows of a key, apart from its indexes.
type Pair struct {
	Value     string
	Flags     uint64
	Session   string
	LockIndex uint64
}

// KeySession says what the end of a session does to the keys that it holds.
type KeySession struct{ Deletes, Delays bool }

// KeyOp is an operation on a key. Verb is that of a transaction.
type KeyOp struct {
	Verb, Key, Value, Session string
	Flags                     uint64
	Outdated                  bool // the index that it compares is not the key's
}

// NewKeySpace returns an empty KeySpace.
func NewKeySpace() *KeySpace {
	return &KeySpace{Pairs: map[string]Pair{}, Sessions: map[string]KeySession{}, delayed: map[string]bool{}}
}

// Transact applies all operations or none, and reports which.
func (k *KeySpace) Transact(ops ...KeyOp) bool {
	before := maps.Clone(k.Pairs)
	for _, op := range ops {
		if !k.apply(op) {
			k.Pairs = before
			return false
		}
	}
	return true
}

func (k *KeySpace) apply(op KeyOp) bool {
	p, exists := k.Pairs[op.Key]
	switch op.Verb {
	case "get":
		return exists
	case "check-not-exists":
		return !exists
	case "check-index":
		return exists && !op.Outdated
	case "check-session":
		return p.Session == op.Session
	case "delete-tree":
		maps.DeleteFunc(k.Pairs, func(key string, _ Pair) bool { return strings.HasPrefix(key, op.Key) })
		return true
	case "delete", "delete-cas":
		delete(k.Pairs, op.Key)
		return op.Verb == "delete" || !op.Outdated
	case "cas":
		if op.Outdated {
			return false
		}
	case "lock":
		if p.Session != op.Session {
			if p.Session != "" || k.delayed[op.Key] {
				return false
			}
			p.Session, p.LockIndex = op.Session, p.LockIndex+1
		}
	case "unlock":
		if p.Session != op.Session {
			return false
		}
		p.Session = ""
	}
	p.Value, p.Flags = op.Value, op.Flags
	k.Pairs[op.Key] = p
	return true
}

// EndSession frees or deletes the keys of a session.
func (k *KeySpace) EndSession(id string) {
	s := k.Sessions[id]
	delete(k.Sessions, id)
	for key, p := range k.Pairs {
		if p.Session != id {
			continue
		}
		p.Session = ""
		if k.Pairs[key], k.delayed[key] = p, s.Delays; s.Deletes {
			delete(k.Pairs, key)
		}
	}
}
