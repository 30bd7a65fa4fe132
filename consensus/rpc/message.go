package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"time"

	"muster/catalog"
)

const (
	// pathDNS takes a DNS message and returns the reply to it.
	pathDNS = "/rpc/dns"
	// updateParam marks a dynamic update.
	updateParam = "update"
)

const (
	// maxMessage is the most octets of a DNS message (RFC 1035 section 4.2.2).
	maxMessage = 65535
	// messageTime bounds the whole way of a message, messageTry one server of several that can answer it.
	messageTime, messageTry = 5 * time.Second, 1500 * time.Millisecond
	// maxMessages is how many an agent has under way, and maxAnswering how many a server answers at a time.
	maxMessages, maxAnswering = 64, 256
)

// Message is a DNS message that an agent cannot answer by itself.
type Message struct {
	// Client sent the message. A server believes it only of an update that an agent passes on, and only logs it.
	Client netip.Addr
	UDP    bool // the transport is UDP; otherwise it carries replies of any length
	Wire   []byte
	// Update says that the message changes something, so that only the leader can answer it. Messages without it may be answered twice.
	Update bool
}

// Answerer makes the reply to a message on a server. Without a reply there is nothing to say. What it returns as an error reaches the asking agent.
type Answerer func(ctx context.Context, m Message) (reply []byte, err error)

// ErrBusy is the error of a message while too many others are under way.
var ErrBusy = errors.New("too many DNS messages are being passed on")

// dnsQuery answers a query as if its caller had sent it over TCP. So the caller gets no rights of another address, and no zone transfer.
func (s *Server) dnsQuery(q *question) reply {
	return s.answerDNS(q.ctx, Message{Client: remoteAddr(q), Wire: q.body})
}

// dnsUpdate has the leader answer an update.
func (s *Server) dnsUpdate(q *question) reply {
	if away, leader := s.away(); away {
		return s.elsewhere(q, leader)
	}
	params := q.URL.Query()
	client, err := netip.ParseAddr(params.Get("client"))
	if err != nil || !s.fromAgent(q.Request) {
		client = remoteAddr(q)
	}
	return s.answerDNS(q.ctx, Message{Client: client, UDP: params.Has("udp"), Wire: q.body, Update: true})
}

func remoteAddr(q *question) netip.Addr {
	from, _ := netip.ParseAddrPort(q.RemoteAddr) // the zero address is in no network
	return from.Addr()
}

func (s *Server) answerDNS(ctx context.Context, m Message) reply {
	if len(m.Wire) > maxMessage || s.cfg.DNS == nil {
		return refuse(catalog.Errorf(catalog.Invalid, "this server takes no such DNS message"))
	}
	select {
	case s.answering <- struct{}{}:
		defer func() { <-s.answering }()
	default:
		return reply{Effect: nothing, outcome: outcomeOf(false, catalog.Errorf(catalog.Unavailable, "%w", ErrBusy))}
	}
	wire, err := s.cfg.DNS(ctx, m)
	return reply{Message: wire, Index: s.cfg.State().Applied(), Effect: effectOf(err), outcome: outcomeOf(err == nil, err)}
}

// Message has a server answer a DNS message. An update goes to the leader, and is sent again only as long as nobody can have acted on it. Other
// messages go to one server after the other. It takes 5 s at most. An error is Unavailable. It wraps [ErrOldServer] if the server is of a
// version that takes no messages, and catalog.ErrOutcomeUnknown if an update may have been made.
func (f *Forwarder) Message(ctx context.Context, m Message) ([]byte, error) {
	if len(m.Wire) > maxMessage {
		return nil, catalog.Errorf(catalog.TooLarge, "the DNS message has %d octets, the limit is %d", len(m.Wire), maxMessage)
	}
	select {
	case f.messages <- struct{}{}:
		defer func() { <-f.messages }()
	default:
		return nil, catalog.Errorf(catalog.Unavailable, "%w", ErrBusy)
	}
	ctx, cancel := context.WithTimeout(ctx, messageTime)
	defer cancel()
	q := query{path: pathDNS, body: m.Wire, params: url.Values{"client": {m.Client.String()}}}
	if m.UDP {
		q.params.Set("udp", "1")
	}
	if m.Update {
		q.params.Set(updateParam, "1")
		return f.update(ctx, m, q)
	}
	err := errors.New("no server is known")
	for _, addr := range f.spread.order(f.cfg.Servers()) {
		if addr == f.cfg.Address {
			continue
		}
		var r reply
		if r, err = f.messageTo(ctx, addr, q); err == nil {
			return r.Message, nil
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, catalog.Errorf(catalog.Unavailable, "%w", err)
}

// messageTo asks one server of several.
func (f *Forwarder) messageTo(ctx context.Context, addr string, q query) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, messageTry)
	defer cancel()
	r, _, err := f.call(ctx, addr, q)
	if err == nil {
		err = r.outcome.err()
	}
	return r, err
}

// update has the leader answer.
func (f *Forwarder) update(ctx context.Context, m Message, q query) ([]byte, error) {
	for attempt := 0; ; attempt++ {
		leader, changed := f.leader()
		addr, relay := f.target(leader, attempt)
		var err error
		switch {
		case f.leads(addr):
			return f.cfg.DNS(ctx, m)
		case addr == "":
			err = f.leaderless()
		default:
			var r reply
			var sent bool
			q.relay = relay
			r, sent, err = f.ask(ctx, addr, q)
			switch {
			case errors.Is(err, ErrOldServer):
				return nil, catalog.Errorf(catalog.Unavailable, "%w", err)
			case err != nil && sent:
				return nil, unknown.err(err.Error())
			case err == nil && (r.Effect == unknown || r.Effect == late):
				return nil, unknown.err(r.Text)
			case err == nil && r.Effect == settled:
				f.hear(r.Index)
				f.catchUp(ctx, r.Index) // so that the client finds here what it wrote
				return r.Message, r.outcome.err()
			case err == nil:
				err = fmt.Errorf("%s cannot answer now: %s", addr, cmp.Or(r.Text, "it does not lead"))
			}
		}
		if !f.pause(ctx, changed, attempt) {
			return nil, nothing.err(err.Error())
		}
		f.cfg.Metrics.Retried("write")
	}
}
