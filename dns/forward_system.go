package dns

// This file finds the target of an alias for which the agent has no recursor. dnsmasq, glibc and musl do not follow an
// alias themselves, so a service whose address is a host name would have no address.
//
// The agent asks the name servers of its host. Nobody has chosen those for muster, and they may know less than the
// caller's do. So they can only add records to an answer. If they fail, are slow or deny the name, the caller gets the
// bare alias, and may follow it itself.

import (
	"context"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/dns/resolve"
	"muster/dns/upstream"
)

// systemWait limits the wait for the host's name servers. HAProxy gives up after a second.
const systemWait = 500 * time.Millisecond

// systemSlots returns the holder for the queries that wait for the host's name servers. Its rule is no domain.
func systemSlots() slotHolder { return slotHolder{rule: "system"} }

// askSystem returns the records that the host's name servers have for the target of an alias, if there are any in time.
func (h *Handler) askSystem(ctx context.Context, set *settings, q *query, target dns.Question) []dns.RR {
	asked, err := upstream.NewQuestion(target, q.edns.DO, q.msg.CheckingDisabled)
	if err != nil { // there is no such name
		return nil
	}

	records, ok := set.system.Local(asked)
	if !ok {
		records = h.recordsOfTarget(h.waitForSystem(ctx, set, asked), asked, target)
	}

	// Debian gives a host's own name the address 127.0.1.1, and dnsmasq and systemd-resolved pass that on.
	if !q.client.IsLoopback() {
		records = slices.DeleteFunc(records, isLoopbackRecord)
	}
	if !hasType(records, target.Qtype) {
		return nil
	}
	return records
}

// waitForSystem returns the reply of the host's name servers, from their cache if possible. It returns nil if too many
// queries are waiting.
func (h *Handler) waitForSystem(ctx context.Context, set *settings, asked upstream.Question) *upstream.Reply {
	if reply, ok := set.system.Cached(asked); ok {
		return &reply
	}

	if !h.forwards.take(systemSlots(), false) {
		return nil
	}
	defer h.forwards.release(systemSlots())
	endTurn(ctx)

	ctx, cancel := context.WithTimeout(ctx, systemWait)
	defer cancel()
	return new(set.system.Resolve(ctx, asked))
}

// recordsOfTarget returns the records in a reply that lead from the target to its data. It returns nil unless the reply
// has that data in full. reply may be nil.
func (h *Handler) recordsOfTarget(reply *upstream.Reply, asked upstream.Question, target dns.Question) []dns.RR {
	if reply == nil || reply.Err() != nil {
		return nil
	}

	a := h.unpackReply(reply, asked)
	records := chainFrom(target.Name, target.Qtype, a.Answer)
	if a.Rcode != dns.RcodeSuccess || a.Truncated || !hasType(records, target.Qtype) {
		return nil
	}
	return records
}

func isLoopbackRecord(rr dns.RR) bool {
	switch rr := rr.(type) {
	case *dns.A:
		return rr.A.IsLoopback()
	case *dns.AAAA:
		return rr.AAAA.IsLoopback()
	}
	return false
}

// peekSystem is [Handler.askSystem] without a wait. ok is false if the slow path must answer. That includes loopback
// addresses, because one cached response serves all clients.
func (b *builder) peekSystem(target dns.Question) (records []dns.RR, ok bool) {
	asked, err := upstream.NewQuestion(target, b.variant&withDO != 0, b.variant&withCD != 0)
	if err != nil {
		return nil, false
	}
	if _, local := b.set.system.Local(asked); local {
		return nil, false
	}

	reply, cached, unchanged := b.set.system.Peek(asked, b.now)
	b.deps.While(unchanged)
	if !cached {
		return nil, false
	}

	records = b.h.recordsOfTarget(&reply, asked, target)
	return records, !slices.ContainsFunc(records, isLoopbackRecord)
}

// lacksRecursor reports whether an answer of the recursors only says that none of them gets the name.
func lacksRecursor(a *resolve.Answer) bool { return a.Reason.Kind == resolve.NotInZone }
