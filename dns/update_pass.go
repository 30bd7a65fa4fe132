package dns

import (
	"context"
	"errors"
	"net/netip"

	"github.com/miekg/dns"
)

// UpdateForwarder sends an update message to the leader, which may be this agent, and returns its reply. If there is no
// reply, the client gets none and retries. [ErrNoUpdates] becomes NOTIMP, and other errors SERVFAIL.
type UpdateForwarder func(ctx context.Context, client netip.Addr, udp bool, msg []byte) (reply []byte, err error)

// ErrNoUpdates means that the leader's version does not support dynamic updates.
var ErrNoUpdates = errors.New("the leader runs a version that knows no dynamic updates")

// forwardUpdate answers an update with the leader's reply. The leader signs it, so it is passed on unchanged.
func (h *Handler) forwardUpdate(ctx context.Context, w ResponseWriter, head Header, msg []byte) reply {
	packed, err := h.updates(ctx, w.Client().Unmap(), w.UDP(), msg)
	switch {
	case errors.Is(err, ErrNoUpdates):
		return h.errorReply(head, msg, dns.RcodeNotImplemented, "other")
	case err != nil:
		if h.forwardErrorLog.Allow() {
			h.log.Warn("dns update not passed on to the leader", "client", w.Client(), "error", err)
		}
		return h.errorReply(head, msg, dns.RcodeServerFailure, "other")
	case len(packed) < HeaderSize:
		return reply{qtype: "other"}
	}
	return reply{msg: packed, rcode: int(packed[3] & 0xf), qtype: "other"}
}
