// Package command defines the changes to the replicated state as plain data, with their encoding in the raft log and
// their size limits. Package catalog/state applies them.
//
// Field names are JSON keys in the log, and kinds are its type bytes. Neither may change.
package command

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Command is one change to the replicated state, and the only way to change it. [Encode] turns it into a raft log
// entry.
type Command interface {
	Spec() Spec
}

// Result is what a command returns besides its error.
type Result struct {
	// OK is false if a compare-and-set did not match. Other commands set it to true.
	OK bool
	// Batch holds the outcome of each command of a Batch, in order.
	Batch []Outcome
	// Data is the encoded output of a Txn or a FireEvent; see [Result.Txn] and [Result.EventID].
	Data json.RawMessage
}

// Outcome is the result of one command within a Batch.
type Outcome struct {
	OK  bool
	Err error
}

// Batch applies commands in order at one index. It saves log entries and is not a transaction: each command may fail
// alone. A Batch holds no Batch and no Once. A Once may hold a Batch.
type Batch struct {
	Commands []Command
}

// These errors describe a write that got no reply. Such an error is Unavailable and wraps one of the first two. Any
// other error comes from the command itself and is final.
var (
	// ErrNothingWritten marks a command that was not and will not be applied.
	ErrNothingWritten = errors.New("nothing was written")
	// ErrOutcomeUnknown marks a command that may have been applied, or may be applied yet.
	ErrOutcomeUnknown = errors.New("the write may or may not have been applied")
	// ErrTooLate is an ErrOutcomeUnknown: this attempt of a [Once] was not applied and never will be, but earlier
	// attempts may have been. A sender that made no other attempt knows that nothing was written.
	ErrTooLate = fmt.Errorf("%w: the retry arrived after its first result was dropped", ErrOutcomeUnknown)
)

// Once makes a command idempotent. A sender that lost the reply sends the same ID again and gets the first outcome. The
// state remembers outcomes, including failures, for state.DedupWindow log entries. A repeated error keeps its code and
// text but loses its causes.
//
// Origin protects against a retry that arrives after its outcome was dropped. If the state has dropped an outcome newer
// than Origin, an unknown ID may be such a retry. It is not applied, and fails as Unavailable with [ErrTooLate].
type Once struct {
	ID      [16]byte // a timestamp and a random number, chosen by the first sender
	Origin  uint64   // a log index that the sender knew before the first attempt; 0 disables the check
	Command Command  // anything but a Once
}

// Parts returns the commands inside a Once or Batch, or else c itself.
func Parts(c Command) []Command {
	switch c := c.(type) {
	case *Once:
		return Parts(c.Command)
	case *Batch:
		return c.Commands
	}
	return []Command{c}
}
