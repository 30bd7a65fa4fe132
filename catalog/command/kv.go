package command

import "muster/catalog"

// SetKey writes a key. The Result is not OK if one of these conditions fails:
//   - CAS: the key's ModifyIndex equals Index. Index 0 means that the key does not exist.
//   - Acquire: no other session holds the key, and it has no lock delay. The write then locks it.
//   - Release: the session holds the key. The write then unlocks it.
//
// Locks are advisory: any other write succeeds and leaves the lock in place. Acquiring for an unknown session fails
// with NotFound.
type SetKey struct {
	Key   []byte // bytes, because JSON strings cannot carry every key
	Value []byte
	Flags uint64 `json:",omitempty"`
	CAS   bool   `json:",omitempty"`
	Index uint64 `json:",omitempty"`

	Acquire string `json:",omitempty"` // at most one of CAS, Acquire and Release
	Release string `json:",omitempty"`
}

// DeleteKey deletes a key, or with Tree every key with that prefix. With CAS, the key's ModifyIndex must equal Index,
// and 0 never matches. Deleting a missing key succeeds, also with CAS, so a client can safely retry.
type DeleteKey struct {
	Key   []byte
	Tree  bool   `json:",omitempty"`
	CAS   bool   `json:",omitempty"`
	Index uint64 `json:",omitempty"`
}

// CreateSession creates a session. Its indexes are ignored. It fails with NotFound if the node or a check is not
// registered, and with Conflict if a check is critical.
type CreateSession struct {
	Session catalog.Session
}

// DestroySession ends a session. Destroying an unknown session succeeds.
type DestroySession struct {
	ID string
}

// EndDelays ends lock delays. It skips a delay whose index has changed.
type EndDelays struct {
	Delays []DelayRef
}

// DelayRef names a lock delay.
type DelayRef struct {
	Key   []byte // bytes, because JSON strings cannot carry every key
	Index uint64
}
