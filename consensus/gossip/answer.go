package gossip

import (
	"fmt"
	"log/slog"
)

// maxHandlers limits the key requests and ping requests that are served concurrently.
const maxHandlers = 8

// messageLoop handles the messages of other agents in order, until the pool is closed.
func (p *Pool) messageLoop() {
	slots := make(chan struct{}, maxHandlers)
	for {
		select {
		case <-p.ctx.Done():
			return
		case msg := <-p.inbox:
			if err := p.handleMessage(msg, slots); err != nil {
				p.reportMalformed("message", err)
			}
		}
	}
}

// handleMessage acts on one message. An error means that the message is malformed.
func (p *Pool) handleMessage(msg []byte, slots chan struct{}) error {
	d := &decoder{rest: msg[1:]}
	switch msg[0] {
	case kindDeparture:
		m, err := decodeDeparture(d)
		if err != nil {
			return err
		}
		if m.Name == p.cfg.Name {
			if m.ID == p.cfg.ID {
				p.requestRefute(m.Run)
			}
		} else if p.members.applyDeparture(m) {
			p.broadcast(m, nil)
		}
	case kindKeyRequest:
		m, err := decodeKeyRequest(d)
		if err != nil {
			return err
		}
		select {
		case slots <- struct{}{}:
			p.launch(func() { defer func() { <-slots }(); p.serve(m) })
		default:
			p.log.throttled("keys", slog.LevelWarn, "key request dropped: too many are being served", "member", m.From)
		}
	case kindKeyReply:
		m, err := decodeKeyReply(d)
		if err != nil {
			return err
		}
		if p.keys != nil {
			m.restoreKeys(p.keys.keys())
		}
		p.deliver(m)
	case kindPingRequest:
		m, err := decodePingRequest(d)
		if err != nil {
			return err
		}
		select {
		case slots <- struct{}{}:
			p.launch(func() { defer func() { <-slots }(); p.servePingRequest(m) })
		default: // the sender also asks other witnesses
		}
	case kindPingResult:
		m, err := decodePingResult(d)
		if err != nil {
			return err
		}
		p.handlePingResult(m)
	default:
		return fmt.Errorf("kind %d is unknown", msg[0])
	}
	return nil
}

// serve executes a key request and replies to its sender. Keys are never sent in plaintext. They are not changed while
// plaintext is accepted, because anybody could have sent the request.
func (p *Pool) serve(req keyRequest) {
	list := p.running()
	if list == nil {
		return
	}
	from, _, known := p.members.find(req.From)
	if !known || from.Status != Alive { // the sender, or its new address, is not known here yet
		from = Member{Name: req.From, Addr: req.At.Addr(), Port: req.At.Port()}
	}
	reply := p.apply(req)
	if p.cfg.SendPlain {
		reply.hideKeys()
	}
	if err := list.SendReliable(toNode(from), reply.encode()); err != nil {
		p.log.throttled("reply", slog.LevelWarn, "cannot reply to a key request", "member", req.From, "error", err)
	}
}

// deliver passes a reply to the request that waits for it, if there still is one.
func (p *Pool) deliver(r keyReply) {
	p.calls.mu.Lock()
	defer p.calls.mu.Unlock()
	if call := p.calls.open[r.ID]; call != nil {
		select {
		case call <- r:
		default: // a member replied twice
		}
	}
}
