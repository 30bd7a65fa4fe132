package rpc

import (
	"context"
	"errors"

	"muster/catalog"
	"muster/catalog/command"
)

// Member is this server's raft member.
type Member interface {
	// Apply commits a command if this member leads. An error that is not the command's own wraps
	// catalog.ErrNothingWritten or catalog.ErrOutcomeUnknown.
	Apply(ctx context.Context, c command.Command) (command.Result, error)
	// Read returns once the local state is fresh enough for the mode. All modes but Stale need this member to lead.
	Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error)
	// ReadIndex returns the index that a state must reach to serve the mode. This member must lead.
	ReadIndex(ctx context.Context, mode catalog.Consistency) (uint64, error)
	// LeaderWatch returns the leader's host:port, or "", and a channel that is closed at the next change.
	LeaderWatch() (addr string, changed <-chan struct{})
	// IsLeader reports whether this member leads and serves reads.
	IsLeader() bool
	// Paused returns why this member can neither lead nor write for now, or nil.
	Paused() error
	// Quarantined returns why this member may serve only stale reads, or nil.
	Quarantined() error
	// Peers returns the host:port of all servers.
	Peers() []string
}

// effectOf classifies an error of Member.Apply. An Unavailable without further detail counts as an unknown outcome.
func effectOf(err error) effect {
	switch {
	case err == nil:
		return effectFinal
	case errors.Is(err, command.ErrTooLate):
		return effectTooLate
	case errors.Is(err, command.ErrOutcomeUnknown):
		return effectUnknown
	case errors.Is(err, command.ErrNothingWritten):
		return effectNone
	case catalog.CodeOf(err) == catalog.Unavailable:
		return effectUnknown
	}
	return effectFinal
}
