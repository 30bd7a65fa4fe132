package agent

import (
	"context"
	"net/netip"

	"muster/catalog"
	"muster/consensus/rpc"
)

// answerMessage answers a DNS message that another agent forwarded to this server, or an update that this server
// received as the leader.
func (a *Agent) answerMessage(ctx context.Context, m rpc.Message) ([]byte, error) {
	if m.Update {
		return a.updater.Answer(ctx, m.Client, m.Wire)
	}
	if a.dns == nil {
		return nil, catalog.Errorf(catalog.Unavailable, "DNS is off on server %s", a.config().NodeName)
	}
	w := passedMessage{Message: m}
	a.dns.ServeWire(ctx, &w, m.Wire)
	return w.reply, nil
}

// forwardedMessage collects the reply to a forwarded message.
type passedMessage struct {
	rpc.Message
	reply []byte
}

func (w *passedMessage) Client() netip.Addr { return w.Message.Client }
func (w *passedMessage) UDP() bool          { return w.Message.UDP }
func (w *passedMessage) Write(reply []byte) error {
	w.reply = append([]byte{}, reply...)
	return nil
}
