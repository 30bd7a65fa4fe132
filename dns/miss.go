package dns

// This file has what a cache tells the slow path about a query.

import (
	"context"

	"muster/dns/balance"
)

// Lane is a kind of query on the slow path. Each kind waits in a queue of its own.
//
// With one queue, a flood of one expensive name fails all other misses. On a host whose resolv.conf points at muster,
// that is every outside name which is not cached.
type Lane uint8

// The lanes.
const (
	// OwnLane has the names of our domains that are not cached yet, and all unusual messages.
	OwnLane Lane = iota
	// PerReplyLane has the names of our domains whose answers are never cached.
	PerReplyLane
	// OutsideLane has all other names.
	OutsideLane
	// Lanes is the number of lanes.
	Lanes
)

// Miss is what a cache has found out about a query that it leaves to the slow path.
type Miss struct {
	Lane Lane

	// ticket is set if the cache has drawn one of several answers, and lacks a recursor's reply or a signature for it.
	// The slow path must give that very answer. If it drew again, a host name whose address is not cached would have to
	// win twice in a row. Among 100, it would get one query in 10,000.
	ticket balance.Ticket
}

// IsDrawn reports whether the cache has drawn the query's answer. It must then not see the query again.
func (m Miss) IsDrawn() bool { return m.ticket != 0 }

// Missed describes the query of the last call of [Cache.Answer], if that did not answer it.
func (c *Cache) Missed() Miss { return c.missed }

type ticketKey struct{}

// WithMiss returns a context for [Handler.ServeWire].
func WithMiss(ctx context.Context, m Miss) context.Context {
	if !m.IsDrawn() {
		return ctx
	}
	return context.WithValue(ctx, ticketKey{}, m.ticket)
}

// ticketOf returns the ticket of the query's miss, or 0.
func ticketOf(ctx context.Context) balance.Ticket {
	ticket, _ := ctx.Value(ticketKey{}).(balance.Ticket)
	return ticket
}
