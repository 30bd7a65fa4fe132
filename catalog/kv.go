package catalog

// Pair is a key with its value.
type Pair struct {
	Key         string // any bytes, 1..MaxKeyBytes of them; need not be UTF-8
	Value       []byte
	Flags       uint64 // opaque to muster
	LockIndex   uint64 // how often a session has acquired the key; deleting the key resets it
	Session     string `json:",omitempty"` // holder of the lock; empty: none
	CreateIndex uint64
	ModifyIndex uint64
}

const (
	// MaxValueBytes is the largest value of a key.
	MaxValueBytes = 512 << 10
	// MaxKeyBytes is the longest key.
	MaxKeyBytes = 4096
)
