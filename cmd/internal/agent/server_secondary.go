package agent

import (
	"context"

	"muster/catalog"
	"muster/consensus/rpc"
)

// secondaryMember serves the reads in the mode [catalog.WithPrimary], which raft does not know.
type secondaryMember struct {
	rpc.Member
	server *serverRole
}

func (m secondaryMember) Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	return m.Member.Read(ctx, m.awaitPrimary(mode))
}

func (m secondaryMember) ReadIndex(ctx context.Context, mode catalog.Consistency) (uint64, error) {
	return m.Member.ReadIndex(ctx, m.awaitPrimary(mode))
}

// awaitPrimary waits if the mode asks for that, and returns the mode for raft.
func (m secondaryMember) awaitPrimary(mode catalog.Consistency) catalog.Consistency {
	if mode != catalog.WithPrimary {
		return mode
	}
	if copier := m.server.copier; copier != nil {
		copier.AwaitPrimary()
	}
	return catalog.Default
}
